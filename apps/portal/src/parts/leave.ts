/** A cancellable event on `window`. Whoever cancels it calls its `detail` once the user has agreed to leave. */
export const LEAVE = 'drvs:leave';

/** Asks the guards of unsaved text. @returns false if one of them has taken over, and may call `go` later */
export const mayLeave = (go: () => void): boolean =>
  dispatchEvent(new CustomEvent(LEAVE, { cancelable: true, detail: go }));

/** Leaves the page by `go`, unless the user prefers to keep unsaved text. */
export function leave(go: () => void): void {
  if (mayLeave(go)) go();
}
