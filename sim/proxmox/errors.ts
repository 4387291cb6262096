/** A pveproxy error response: the status, the text (as reason phrase and `message`), and errors by parameter. */
export class PveError extends Error {
  readonly status: number
  readonly errors: Readonly<Record<string, string>> | undefined

  constructor(status: number, message: string, errors?: Readonly<Record<string, string>>) {
    super(message)
    this.status = status
    this.errors = errors
  }
}

/** The error for a Perl `die` in an API handler. */
export function failed(message: string): PveError {
  return new PveError(500, message)
}

export function badParameters(errors: Readonly<Record<string, string>>): PveError {
  return new PveError(400, 'Parameter verification failed.', errors)
}

export function forbidden(path: string, privileges: readonly string[]): PveError {
  return new PveError(403, `Permission check failed (${path}, ${privileges.join('|')})`)
}
