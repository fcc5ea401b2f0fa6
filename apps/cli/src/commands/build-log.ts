import type { OperationLogPage } from '@drvs/contracts';
import { FOLLOW_RETRY_MS } from '../api/client.js';
import { onOneLine } from '../output/table.js';
import type { Shell } from '../shell.js';

const FOLLOW_SECONDS = 20;

/** The commands and their output, without the lines about the operation itself. */
export async function printLog(shell: Shell, id: string): Promise<void> {
  for (let cursor: string | null = null; ;) {
    const page: OperationLogPage = await shell.api.get('/operations/{id}/logs', {
      id,
      query: { cursor, limit: 500, waitSeconds: FOLLOW_SECONDS },
      retryMs: FOLLOW_RETRY_MS,
    });
    for (const { text, level } of page.items)
      if (level === 'warn' || /^[$|] /.test(text)) shell.note(onOneLine(text));
    if (page.ended) return;
    cursor = page.nextCursor;
  }
}
