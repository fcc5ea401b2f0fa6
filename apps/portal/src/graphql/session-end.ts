/** Whether the API has reported that the session has ended; the user is then asked to sign in again. */
let isEnded = false;
const listeners = new Set<() => void>();

export const sessionEnd = {
  get: (): boolean => isEnded,
  set: (ended: boolean): void => {
    if (ended === isEnded) return;
    isEnded = ended;
    for (const listener of listeners) listener();
  },
  subscribe: (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  },
};
