// Next.js runs this before hydration, so this listener precedes the router's, whatever order a browser gives to captures.
import { HISTORY_MOVE } from './parts/history-move';

addEventListener('popstate', (event) => {
  if (!dispatchEvent(new Event(HISTORY_MOVE, { cancelable: true }))) event.stopImmediatePropagation();
});
