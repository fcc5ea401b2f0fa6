/** A script for an application's page, which requests its own URL again when a person types, clicks or scrolls. */

import type { ServerResponse } from 'node:http';

export const PRESENCE_PATH = '/.drvs/presence.js';
export const PRESENCE_TAG = `<script src="${PRESENCE_PATH}"></script>`;
const SCRIPT = `{
  let next = 0;
  const report = () => {
    if (Date.now() < next) return;
    next = Date.now() + 5000;
    fetch('${PRESENCE_PATH}');
  };
  for (const type of ['keydown', 'pointerdown', 'wheel']) addEventListener(type, report, { capture: true, passive: true });
}`;

export function sendPresenceScript(response: ServerResponse): void {
  response.writeHead(200, { 'content-type': 'text/javascript', 'cache-control': 'no-store' }).end(SCRIPT);
}
