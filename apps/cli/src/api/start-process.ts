import type { RouteBody, RouteResponse } from '@drvs/client';
import type { Shell } from '../shell.js';
import type { ApiClient } from './client.js';

const TICK_MS = 1_000;
/** How often progress is logged where standard error is not a terminal. */
const LOG_EVERY_TICKS = 30;

/**
 * Starts a program. The response to its first start can take minutes, while it is instrumented and compiled; meanwhile this
 * shows progress.
 */
export async function startProcess(
  shell: Pick<Shell, 'progress' | 'note' | 'stderr'>,
  api: ApiClient,
  drvm: string,
  request: RouteBody<'post', '/drvms/{drvm}/processes'> & { requestKey: string },
  tickMs = TICK_MS,
): Promise<RouteResponse<'post', '/drvms/{drvm}/processes'>> {
  using progress = shell.progress();
  let ticks = 0;
  using _ = setInterval(() => {
    const seconds = Math.round((++ticks * tickMs) / 1_000);
    const text =
      request.name === undefined
        ? `starting ${request.program}: ${seconds} s`
        : `loading ${request.name}: ${seconds} s (a program is compiled at its first start)`;
    progress.show(text);
    if (ticks % LOG_EVERY_TICKS === 0 && !shell.stderr.isTTY) shell.note(`drvs: ${text}`);
  }, tickMs);
  return await api.post('/drvms/{drvm}/processes', {
    drvm,
    body: request,
    idempotencyKey: request.requestKey,
    isSubmission: true,
  });
}
