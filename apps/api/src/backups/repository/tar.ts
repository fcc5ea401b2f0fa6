/** Between archive batches and POSIX tar, so that `restic dump | tar x` recovers files without DRVS. */
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import {
  ARCHIVE_BATCH_BYTES,
  ARCHIVE_BATCH_PIECES,
  type ArchiveBatch,
  ArchiveEntry,
  type ArchivePiece,
  textLengthOf,
} from '@drvs/contracts';
import { extract, type Header, pack } from 'tar-stream';

/** Keeps tar-stream from taking mode 0 for "not given"; it is masked away. */
const MODE_IS_GIVEN = 0o100000;
/** Smaller chunks, headers above all, are joined: each write to restic is a system call. */
const MIN_CHUNK_BYTES = 64 * 1024;
/** The keywords that `tar --acls` reads. */
const [ACL, DEFAULT_ACL] = ['SCHILY.acl.access', 'SCHILY.acl.default'];
/** `tar --xattrs` reads the first keyword, whose value tar-stream can only write as text. bsdtar also reads the second, in Base64. */
const XATTR = { text: 'SCHILY.xattr.', binary: 'LIBARCHIVE.xattr.' };
/** A tar that does not know these keywords extracts a sparse file's map and data below this folder. */
const SPARSE = { name: 'GNU.sparse.name', size: 'GNU.sparse.realsize', folder: 'GNUSparseFile.0' };

/** A range of an entry's data. An entry without data has one empty piece. */
export interface Piece {
  entry: ArchiveEntry;
  offset: number;
  bytes: Uint8Array;
}

export const isLastPiece = ({ entry, offset, bytes }: Piece): boolean => offset + bytes.length >= entry.size;

export async function* toTar(batches: AsyncIterable<ArchiveBatch>): AsyncGenerator<Uint8Array> {
  const tar = pack();
  const fill = async (): Promise<void> => {
    let sink!: Writable;
    let written!: Promise<Error | null | undefined>;
    for await (const { pieces, body } of batches) {
      let at = 0;
      for (const { entry, offset, length } of pieces) {
        if (offset === 0) {
          written = new Promise((resolve) => {
            sink = tar.entry(headerOf(entry), resolve).on('error', resolve) as unknown as Writable;
          });
        }
        const hasRoom = length === 0 || sink.write(body.subarray(at, at + length));
        at += length;
        if (offset + length < entry.size) {
          if (sink.destroyed) return;
          if (!hasRoom) await once(sink, 'drain');
          continue;
        }
        if (entry.kind === 'file') sink.end();
        const error = await written;
        if (error) throw error;
      }
    }
    tar.finalize();
  };
  fill().catch((error: Error) => tar.destroy(error));
  let small: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of tar as AsyncIterable<Uint8Array>) {
    small.push(chunk);
    bytes += chunk.length;
    if (bytes < MIN_CHUNK_BYTES) continue;
    yield small.length === 1 ? chunk : Buffer.concat(small);
    small = [];
    bytes = 0;
  }
  yield Buffer.concat(small);
}

/** @throws Error when the stream is not a tar archive of files, directories and links */
export const fromTar = (data: Readable): AsyncGenerator<ArchiveBatch> => batchesOf(piecesOfTar(data));

export async function* piecesOfTar(data: Readable): AsyncGenerator<Piece> {
  const tar = extract();
  data.on('error', (error) => tar.destroy(error)).pipe(tar as unknown as Writable);
  for await (const source of tar) {
    const entry = entryOf(source.header);
    if (entry.size === 0) {
      source.resume();
      yield { entry, offset: 0, bytes: new Uint8Array(0) };
      continue;
    }
    let offset = 0;
    for await (const bytes of source as AsyncIterable<Uint8Array>) {
      yield { entry, offset, bytes };
      offset += bytes.length;
    }
  }
}

export function* piecesOfBatch({ pieces, body }: ArchiveBatch): Generator<Piece> {
  let at = 0;
  for (const { entry, offset, length } of pieces) {
    yield { entry, offset, bytes: body.subarray(at, at + length) };
    at += length;
  }
}

export async function* batchesOf(
  source: AsyncIterable<Piece> | Iterable<Piece>,
): AsyncGenerator<ArchiveBatch> {
  let pieces: ArchivePiece[] = [];
  let chunks: Uint8Array[] = [];
  let size = 0;
  for await (const { entry, offset, bytes } of source) {
    pieces.push({ entry, offset, length: bytes.length });
    chunks.push(bytes);
    size += bytes.length + textLengthOf(entry);
    if (size < ARCHIVE_BATCH_BYTES && pieces.length < ARCHIVE_BATCH_PIECES) continue;
    yield { pieces, body: Buffer.concat(chunks) };
    [pieces, chunks, size] = [[], [], 0];
  }
  if (pieces.length > 0) yield { pieces, body: Buffer.concat(chunks) };
}

function headerOf({
  path,
  kind,
  target,
  size,
  sparseSize,
  mode,
  uid,
  gid,
  modifiedMs,
  modifiedNanos,
  acl,
  defaultAcl,
  attributes = {},
}: ArchiveEntry): Partial<Header> & { name: string } {
  const nanos = String((modifiedMs % 1_000) * 1_000_000 + modifiedNanos).padStart(9, '0');
  return {
    name: sparseSize === undefined ? `./${path}` : `./${SPARSE.folder}/${path}`,
    type: kind,
    linkname: kind === 'link' ? `./${target}` : target,
    size,
    mode: mode | MODE_IS_GIVEN,
    mtime: new Date(modifiedMs),
    pax: {
      uid,
      gid,
      mtime: `${Math.floor(modifiedMs / 1_000)}.${nanos}`,
      ...(acl && { [ACL]: acl }),
      ...(defaultAcl && { [DEFAULT_ACL]: defaultAcl }),
      ...Object.fromEntries(Object.entries(attributes).map(keywordOf)),
      ...(sparseSize !== undefined && {
        'GNU.sparse.major': 1,
        'GNU.sparse.minor': 0,
        [SPARSE.name]: `./${path}`,
        [SPARSE.size]: sparseSize,
      }),
    },
  };
}

function keywordOf([name, base64]: [string, string]): [string, string] {
  const value = Buffer.from(base64, 'base64');
  const isText = isUtf8(value) && !name.includes('%');
  return isText ? [XATTR.text + name, value.toString()] : [XATTR.binary + name, base64];
}

function attributesIn(pax: Record<string, string>): [string, string][] {
  return Object.entries(pax).flatMap(([key, value]): [string, string][] => {
    if (key.startsWith(XATTR.binary)) return [[key.slice(XATTR.binary.length), value]];
    if (!key.startsWith(XATTR.text)) return [];
    return [[key.slice(XATTR.text.length), Buffer.from(value).toString('base64')]];
  });
}

function entryOf({ name, type, linkname, size, mode, pax }: Header): ArchiveEntry {
  const {
    uid,
    gid,
    mtime = '',
    [ACL]: acl,
    [DEFAULT_ACL]: defaultAcl,
    [SPARSE.name]: path = name,
    [SPARSE.size]: sparseSize,
  } = (pax ?? {}) as Record<string, string>;
  const [seconds = Number.NaN, nanos = 0] = mtime.split('.').map(Number);
  const attributes = attributesIn((pax ?? {}) as Record<string, string>);
  return ArchiveEntry.parse({
    path: path.slice('./'.length),
    kind: type,
    target: (linkname ?? '').slice(type === 'link' ? './'.length : 0),
    size: type === 'file' ? size : 0,
    ...(sparseSize && { sparseSize: Number(sparseSize) }),
    mode,
    uid: Number(uid),
    gid: Number(gid),
    modifiedMs: seconds * 1_000 + Math.floor(nanos / 1_000_000),
    modifiedNanos: nanos % 1_000_000,
    ...(acl && { acl }),
    ...(defaultAcl && { defaultAcl }),
    ...(attributes.length > 0 && { attributes: Object.fromEntries(attributes) }),
  });
}
