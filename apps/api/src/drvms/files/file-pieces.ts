/**
 * Reads a file by its name in several calls, between which programs may change or replace it. No descriptor is held, so a
 * download outlasts a move of the primary. When the file's version changes, the pieces so far are read again and compared:
 * a log that has only grown passes, and a file with other contents fails.
 */
import { hash } from 'node:crypto';
import { fileChanged } from '@drvs/contracts';
import type { ContainerResult, Reply } from '../../cluster/agents/agent-link.js';

export const PIECE_BYTES = 1_048_576;

type Piece = Reply<ContainerResult<'file.read'>>;
type Read = (range: { path: string; offset: number; length: number }) => Promise<Piece>;

interface Sent {
  offset: number;
  length: number;
  digest: string;
}

/** The digest detects accidents only: whoever can write the file decides its contents anyway. */
const digestOf = (bytes: Uint8Array): string => hash('sha1', bytes);

/**
 * The first piece is read before this resolves, so that an error about the file can still be the response.
 * The generator throws DrvsError StateConflict, before its last piece, if the pieces are not all of one file.
 */
export async function readPieces(read: Read, path: string, from = 0): Promise<AsyncGenerator<Uint8Array>> {
  return piecesFrom(read, path, from, await read({ path, offset: from, length: PIECE_BYTES }));
}

/** Compares at the first change and at the end only, or a growing log would be read again for every piece. */
async function* piecesFrom(read: Read, path: string, from: number, first: Piece): AsyncGenerator<Uint8Array> {
  const sent: Sent[] = [];
  let { size, version } = first.result;
  let changes = 0;
  for (let offset = from, piece = first; ; piece = await read({ path, offset, length: PIECE_BYTES })) {
    const { result, body } = piece;
    const isFirstChange = result.version !== version && ++changes === 1;
    version = result.version;
    // The end is fixed from then on, because a file may grow faster than it is read.
    if (isFirstChange) size = result.size;
    const isLast = result.eof || body.length === 0 || offset + body.length >= size;
    sent.push({ offset, length: body.length, digest: digestOf(body) });
    const isInDoubt = changes > 1 || (version === undefined && sent.length > 1);
    if (isFirstChange || (isLast && isInDoubt)) await requireSame(read, path, sent);
    if (body.length > 0) yield body;
    if (isLast) return;
    offset += body.length;
  }
}

async function requireSame(read: Read, path: string, sent: readonly Sent[]): Promise<void> {
  for (const { digest, ...range } of sent)
    if (digestOf((await read({ path, ...range })).body) !== digest) throw fileChanged(path);
}
