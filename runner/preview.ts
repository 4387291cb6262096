/** The part of the runner that `slipway diff` needs. Loading `index.ts` takes longer than most diffs. */
export { previewWorkingCopy } from './workflows/preview-objects.ts'
