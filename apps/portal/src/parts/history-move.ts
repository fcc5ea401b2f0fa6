/** A cancellable event on `window`. Cancelling it hides a move in the history from the router. */
export const HISTORY_MOVE = 'drvs:history-move';
