/**
 * Runs a task that is aborted by the first of several signals. `AbortSignal.any` would poll every source on each check,
 * and the shell checks before every command.
 */
export async function withAbortSignals<T>(
  signals: readonly (AbortSignal | undefined)[],
  perform: (stop: AbortController) => Promise<T>,
): Promise<T> {
  const stop = new AbortController()
  const end = (): void => stop.abort()
  for (const signal of signals) {
    if (signal?.aborted === true) end()
    signal?.addEventListener('abort', end, { once: true })
  }
  try {
    return await perform(stop)
  } finally {
    for (const signal of signals) signal?.removeEventListener('abort', end)
  }
}
