/** The work itself goes on. */
export function unlessAborted<T>(work: Promise<T>, aborted: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(aborted.reason);
    if (aborted.aborted) onAbort();
    aborted.addEventListener('abort', onAbort, { once: true });
    work.then(resolve, reject).finally(() => aborted.removeEventListener('abort', onAbort));
  });
}
