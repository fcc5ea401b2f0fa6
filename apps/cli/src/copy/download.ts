import { randomUUID } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { Failure } from '../failure.js';
import { localPaths } from './path-rules.js';

/** The API reads all the rest before it responds to a check. */
const CHECK_WITHIN_MS = 30 * 60_000;

/** Where a download is written until it is whole. */
export const draftBeside = (path: string): string =>
  localPaths.join(localPaths.directoryOf(path), `.${randomUUID()}.part`);

/**
 * The body of a download. HTTP cannot say why a response broke off, so `check` then asks the API to read the rest, and
 * to respond with the problem that it meets.
 */
export async function* explainingBreak(
  response: IncomingMessage,
  path: string,
  check: (receivedBytes: number, silenceMs: number) => Promise<IncomingMessage>,
): AsyncGenerator<Buffer> {
  let received = 0;
  try {
    for await (const chunk of response as AsyncIterable<Buffer>) {
      received += chunk.length;
      yield chunk;
    }
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ECONNRESET') throw cause;
    (await check(received, CHECK_WITHIN_MS)).destroy();
    throw new Failure('CopyIncomplete', `the download of ${path} broke off after ${received} bytes`, {
      hint: 'A program replaced or rewrote a file meanwhile, or the connection or a node was lost. Copy again.',
      cause,
    });
  }
}
