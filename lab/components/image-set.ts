import type { Artifact } from '../artifacts/artifact.ts'
import type { ImageArchive } from '../oci-archive.ts'
import type { ImageRecipe } from '../oci-image.ts'

export type FolderOf = (artifact: Artifact) => string

/** The images of one component, with the names that its chart asks for. */
export interface ImageSet {
  /** What the images are made from. */
  readonly artifacts: readonly Artifact[]
  images(folderOf: FolderOf): Promise<readonly ImageRecipe[]> | readonly (ImageRecipe | ImageArchive)[]
}
