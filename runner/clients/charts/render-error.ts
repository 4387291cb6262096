import type { RenderFailureCode } from '../../../src/core/model/previews/chart-release.ts'

interface Details extends ErrorOptions {
  /** The request that failed. A server may have chosen its URL, so a preview never publishes it. */
  readonly request?: { readonly url: string; readonly reason: string; readonly isTransient: boolean }
  /** The version or range that a repository is certain to lack, because it has listed what it has. */
  readonly missing?: string | undefined
}

/** Ends the download or the rendering of one release. `failure` and `location` may be published. */
export class RenderError extends Error {
  readonly failure: RenderFailureCode
  readonly location: string | undefined
  readonly details: Details

  constructor(failure: RenderFailureCode, location?: string, details: Details = {}) {
    super(failure, details)
    this.failure = failure
    this.location = location !== undefined && /^[\w./:+@[\]-]{1,200}$/.test(location) ? location : undefined
    this.details = details
  }
}
