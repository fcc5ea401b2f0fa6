import { Readable, type Writable } from 'node:stream';
import { DrvsError, msg } from '@drvs/contracts';
import { extract, type Header } from 'tar-stream';
import { damaged, refusal, shown } from './budget.js';
import { Layer } from './layer.js';
import type { Spool } from './spool.js';
import { type Node, newFolder, type Tree } from './tree.js';

const BLOCK_BYTES = 512;
/** The largest time that fits a plain tar header. */
const MAX_MTIME_MS = (8 ** 11 - 1) * 1_000;

/**
 * Adds the entries of an uncompressed tar archive to the tree.
 *
 * @returns whether it ended with its end marker; without one, it may have been cut between two entries, or after the
 *   extended header of one
 */
export async function readTar(input: AsyncIterable<Buffer>, tree: Tree, spool: Spool): Promise<boolean> {
  let [received, entriesEnd, zerosFrom] = [0, 0, 0];
  const source = Readable.from(
    (async function* () {
      for await (const chunk of input) {
        tree.budget.addBytes(chunk.length);
        const length = lengthWithoutFinalZeros(chunk);
        if (length > 0) zerosFrom = received + length;
        received += chunk.length;
        yield chunk;
      }
    })(),
    { objectMode: false },
  );
  const layer = tree.isLayered ? new Layer(tree) : null;
  const tar = extract();
  let failure: Error | undefined;
  source.on('error', (error) => {
    failure = error;
    tar.destroy(error);
  });
  source.pipe(tar as unknown as Writable);
  try {
    for await (const entry of tar) {
      const { header, offset } = entry;
      entriesEnd = offset + BLOCK_BYTES + (header.type === 'directory' ? 0 : header.size);
      await addEntry(header, entry as AsyncIterable<Uint8Array>, tree, layer, spool);
      entry.resume();
    }
  } catch (thrown) {
    const error = failure ?? thrown;
    if (error instanceof DrvsError || (error as NodeJS.ErrnoException).syscall) throw error;
    throw entriesEnd === 0 ? notAnArchive() : damaged((error as Error).message);
  } finally {
    source.destroy();
  }
  layer?.apply();
  return zerosFrom <= entriesEnd && received - entriesEnd >= BLOCK_BYTES;
}

function lengthWithoutFinalZeros(bytes: Buffer): number {
  let { length } = bytes;
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length;
}

export const notAnArchive = (): DrvsError =>
  refusal(
    msg`the file is not a tar archive`,
    'Import an OCI layout, a `docker save` archive or a root tarball: plain, gzip, xz or zstd. For a guest: a disk, an OVA or an ISO.',
  );

async function addEntry(
  header: Header,
  data: AsyncIterable<Uint8Array>,
  tree: Tree,
  layer: Layer | null,
  spool: Spool,
) {
  tree.budget.addFile();
  tree.budget.expect(header.size);
  const parts = tree.parse(header.name);
  // Tasks get a /dev of their own, and a named pipe is of no use on a read-only root.
  const isDropped = (parts[0] === 'dev' && parts.length > 1) || header.type === 'fifo';
  if (isDropped || layer?.addWhiteout(parts)) return;
  const node = header.type === 'link' ? hardLinkOf(header, tree) : await nodeOf(header, data, spool);
  if (layer) layer.add(parts, node);
  else tree.put(parts, typeof node === 'function' ? node() : node);
}

/** Its file is the one at that path when the link is added, or else the one that its layer hides there. */
function hardLinkOf({ name, linkname }: Header, tree: Tree): () => Node {
  const path = tree.parse(linkname ?? '').join('/');
  const lower = tree.find(path, false);
  return () => {
    const target = tree.find(path, false) ?? lower;
    if (target !== undefined && target.type !== 'directory') return target;
    throw refusal(msg`the hard link ${shown(name)} to ${shown(linkname ?? '')} names no file in the image`);
  };
}

async function nodeOf(header: Header, data: AsyncIterable<Uint8Array>, spool: Spool): Promise<Node> {
  const name = shown(header.name);
  const mtime = Math.min(Math.max(header.mtime.getTime() || 0, 0), MAX_MTIME_MS);
  const isSparse = Object.keys(header.pax ?? {}).some((key) => key.startsWith('GNU.sparse.'));
  switch (isSparse ? null : header.type) {
    case 'directory':
      return newFolder(mtime);
    case 'symlink':
      return { type: 'symlink', mtime, target: header.linkname ?? '' };
    case 'file':
    case 'contiguous-file':
      return {
        type: 'file',
        mtime,
        isExecutable: (header.mode & 0o111) !== 0,
        ...(await spool.append(data)),
      };
    case 'block-device':
    case 'character-device':
      throw refusal(
        msg`${name} is a device node`,
        'Remove it. Device nodes below /dev are dropped; others are refused.',
      );
    default:
      throw refusal(
        msg`${name} is a sparse or unknown kind of entry`,
        'Create the archive without --sparse.',
      );
  }
}
