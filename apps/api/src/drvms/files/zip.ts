import { PassThrough, Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { ZipFile } from 'yazl';

export interface ZipEntry {
  /** Relative, with `/` between its components. */
  name: string;
  kind: 'file' | 'directory' | 'symlink';
  mode: number;
  modifiedMs: number;
  /** Of a file; of a link, its target. */
  content?: Uint8Array | AsyncIterable<Uint8Array>;
}

const TYPE_BITS = { file: 0o100000, directory: 0o040000, symlink: 0o120000 };
/** The fastest level: the API's processor is shared by all users. */
const COMPRESSION_LEVEL = 1;

/** Archives the entries at the pace of the reader. If one fails, the stream fails, and the archive has no end. */
export function zipStream(entries: AsyncIterable<ZipEntry>): Readable {
  const zip = new ZipFile();
  const output = zip.outputStream as PassThrough;
  const closed = new AbortController();
  output.once('close', () => closed.abort());
  zip.on('error', (error: Error) => output.destroy(error));
  const fill = async (): Promise<void> => {
    for await (const { name, kind, mode, modifiedMs, content = new Uint8Array() } of entries) {
      closed.signal.throwIfAborted();
      const options = { mode: TYPE_BITS[kind] | (mode & 0o777), mtime: new Date(modifiedMs) };
      if (kind === 'directory') {
        zip.addEmptyDirectory(safeName(name), options);
        continue;
      }
      const source = Readable.from(content instanceof Uint8Array ? [content] : content, {
        objectMode: false,
      });
      // Lazily, so that the source ends only after the entries before it have been written.
      zip.addReadStreamLazy(safeName(name), { ...options, compressionLevel: COMPRESSION_LEVEL }, (give) =>
        give(null, source),
      );
      await finished(source, { signal: closed.signal, cleanup: true }).finally(() => source.destroy());
    }
    zip.end();
  };
  fill().catch((error: Error) => output.destroy(error));
  return output;
}

/** Reads what an archive would hold, and fails as that would. */
export async function readThrough(entries: AsyncIterable<ZipEntry>): Promise<void> {
  for await (const { content } of entries)
    if (content !== undefined && !(content instanceof Uint8Array)) for await (const _ of content);
}

/** Windows reads `\` as a separator and `:` as a drive, so these could lead out of the folder. They are percent-encoded. */
const safeName = (name: string): string => name.replace(/[\\:\p{Cc}]/gu, encodeURIComponent);
