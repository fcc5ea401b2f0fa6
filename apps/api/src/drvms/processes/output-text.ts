import { PassThrough } from 'node:stream';
import type { Actor } from '../../platform/access/actor.js';
import type { OutputPiece, ProcessesService } from './processes.service.js';
import type { Output, OutputChunk } from './processes.types.js';

/** The most text in one response; a client that wants more continues from `nextOffset`. */
const MAX_TEXT_BYTES = 1_048_576;

/** The output as text. Bytes that are not UTF-8 become U+FFFD; a character cut by the end of what there is waits. */
export async function textOf(
  processes: ProcessesService,
  actor: Actor,
  drvm: string,
  pid: number,
  offset: number,
): Promise<Output> {
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const enough = new AbortController();
  let text = '';
  let bytes = 0;
  let next = offset;
  let isCut = false;
  const take = (piece: OutputPiece) => {
    if (bytes >= MAX_TEXT_BYTES) {
      isCut = true;
      enough.abort();
      return;
    }
    text += decoders[piece.stream].decode(piece.bytes, { stream: true });
    bytes += piece.bytes.length;
    next = piece.offset + piece.bytes.length;
  };
  try {
    const end = await processes.output(actor, drvm, { pid, offset, follow: false }, take, enough.signal);
    const { exit, lost } = end;
    return {
      text,
      nextOffset: end.nextOffset,
      lost,
      exitCode: exit?.exitCode ?? null,
      signal: exit?.signal ?? null,
    };
  } catch (error) {
    if (!isCut) throw error;
    return { text, nextOffset: next, lost: next - offset - bytes, exitCode: null, signal: null };
  }
}

/**
 * The output as it comes. The process's writer is held back while the reader of the subscription has not taken what
 * came before; a character split between two pieces comes whole with the second.
 */
export async function* outputChunks(
  processes: ProcessesService,
  actor: Actor,
  drvm: string,
  pid: number,
  offset: number,
  signal: AbortSignal,
): AsyncGenerator<OutputChunk> {
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  const chunks = new PassThrough({ objectMode: true, highWaterMark: 1, signal });
  const give = (chunk: OutputChunk): Promise<void> =>
    new Promise((resolve, reject) => chunks.write(chunk, (error) => (error ? reject(error) : resolve())));
  const ended = processes
    .output(
      actor,
      drvm,
      { pid, offset, follow: true },
      ({ stream, offset: at, bytes }) =>
        give({
          stream,
          offset: at,
          nextOffset: at + bytes.length,
          text: decoders[stream].decode(bytes, { stream: true }),
          exitCode: null,
          signal: null,
        }),
      signal,
    )
    .then(({ exit, nextOffset }) =>
      give({
        stream: 'stdout',
        offset: nextOffset,
        nextOffset,
        text: decoders.stdout.decode() + decoders.stderr.decode(),
        exitCode: exit?.exitCode ?? null,
        signal: exit?.signal ?? null,
      }),
    )
    .finally(() => chunks.end());
  ended.catch(() => undefined);
  yield* chunks;
  await ended;
}
