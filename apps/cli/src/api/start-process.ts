import type { RouteBody, RouteResponse } from '@drvs/client';
import type { Shell } from '../shell.js';
import type { ApiClient } from './client.js';

/** Longer than the API waits for a program to load, so that the API's error arrives first. */
const MAX_LOAD_MS = 660_000;
const TICK_MS = 1_000;
/** How often the API is checked, and progress is logged where standard error is not a terminal. */
const CHECK_EVERY_TICKS = 30;

/**
 * Starts a program. The response to its first start can take minutes, while it is instrumented and compiled; meanwhile this
 * shows progress, and checks with other requests that the API is alive.
 */
export async function startProcess(
  shell: Pick<Shell, 'progress' | 'note' | 'stderr'>,
  api: ApiClient,
  drvm: string,
  request: RouteBody<'post', '/drvms/{drvm}/processes'> & { requestKey: string },
  tickMs = TICK_MS,
): Promise<RouteResponse<'post', '/drvms/{drvm}/processes'>> {
  const progress = shell.progress();
  const failed = new AbortController();
  const done = new AbortController();
  let ticks = 0;
  const timer = setInterval(() => {
    const seconds = Math.round((++ticks * tickMs) / 1_000);
    const text =
      request.name === undefined
        ? `starting ${request.program}: ${seconds} s`
        : `loading ${request.name}: ${seconds} s (a program is compiled at its first start)`;
    progress.show(text);
    if (ticks % CHECK_EVERY_TICKS !== 0) return;
    if (!shell.stderr.isTTY) shell.note(`drvs: ${text}`);
    api.get('/drvms/{drvm}', { drvm, signal: done.signal }).catch((error: { code?: string }) => {
      if (error.code === 'ApiUnreachable') failed.abort(error);
    });
  }, tickMs);
  try {
    const options = { idempotencyKey: request.requestKey, silenceMs: MAX_LOAD_MS, signal: failed.signal };
    return await api.post('/drvms/{drvm}/processes', { drvm, body: request, ...options });
  } finally {
    clearInterval(timer);
    done.abort();
    progress.clear();
  }
}
