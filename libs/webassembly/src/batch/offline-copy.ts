import { createHash } from 'node:crypto';
import { createReadStream, mkdirSync, renameSync, rmSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { DrvsError, msg, type RpcPeer } from '@drvs/contracts';
import { z } from 'zod';
import { moveToLostAndFound } from '../storage/durability/lost-and-found.js';
import { IncomingFolder } from '../storage/transfer/incoming-folder.js';
import { hostFiles } from '../storage/vfs/host-files.js';
import { JOURNAL_FILE } from './job-journal.js';

/**
 * Copies the queue and files of a batch DRVM that runs no jobs into the data folder of another container. It changes nothing at
 * the source: the API then stops both and names the other as primary.
 */

const FILES = 'vfs';
const PART_BYTES = 512 * 1024;
const ZEROS = Buffer.alloc(PART_BYTES);
/** A file may be of any size, and the link detects when the peer is gone. */
const UNTIMED = { timeoutMs: Number.POSITIVE_INFINITY };

const Path = z.string().regex(/^(jobs\.jsonl|vfs(\/\w[\w.-]*)+)$/);
const Copy = z.object({ key: z.string() });
const Begin = Copy.extend({ usedBytes: z.number() });
const Part = Copy.extend({ path: Path, offset: z.int().min(0) });
const FileEnd = Copy.extend({ path: Path, size: z.int().min(0), sha256: z.string() });

export async function sendCopy(
  rpc: RpcPeer,
  dataFolder: string,
  usedBytes: number,
): Promise<{ bytes: number; files: number }> {
  const key = crypto.randomUUID();
  await rpc.call('copy.begin', { key, usedBytes });
  const entries = await readdir(join(dataFolder, FILES), { recursive: true, withFileTypes: true });
  const paths = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(dataFolder, join(parentPath, name)));
  let bytes = 0;
  for (const path of [...paths, JOURNAL_FILE]) {
    const hash = createHash('sha256');
    let offset = 0;
    for await (const body of createReadStream(join(dataFolder, path), { highWaterMark: PART_BYTES })) {
      hash.update(body);
      if (!ZEROS.subarray(0, body.length).equals(body))
        await rpc.call('copy.part', { key, path, offset }, { ...UNTIMED, body });
      offset += body.length;
    }
    await rpc.call('copy.file', { key, path, size: offset, sha256: hash.digest('hex') }, UNTIMED);
    bytes += offset;
  }
  await rpc.call('copy.end', { key }, UNTIMED);
  return { bytes, files: paths.length + 1 };
}

/** For a container that is not the primary. */
export function receiveCopies(rpc: RpcPeer, dataFolder: string, diskBytes: () => number): void {
  const staging = join(dataFolder, 'arriving');
  let arriving: { key: string; folder: IncomingFolder } | null = null;
  const folderOf = (key: string): IncomingFolder => {
    if (arriving?.key === key) return arriving.folder;
    throw new DrvsError('StateConflict', 'another copy has started in the meantime');
  };
  rpc.onClosed(() => arriving?.folder.close());
  rpc.handle('copy.begin', (params) => {
    const { key, usedBytes } = Begin.parse(params);
    if (usedBytes > diskBytes()) {
      throw new DrvsError(
        'InsufficientResources',
        msg`the files of the DRVM take ${usedBytes} bytes; the target slice has ${diskBytes()}`,
        {
          hint: 'Give the DRVM more disk, or remove files.',
        },
      );
    }
    arriving?.folder.close();
    rmSync(staging, { recursive: true, force: true });
    mkdirSync(staging, { mode: 0o700 });
    arriving = { key, folder: new IncomingFolder(staging) };
    return {};
  });
  rpc.handle('copy.part', (params, { body }) => {
    const { key, path, offset } = Part.parse(params);
    folderOf(key).part(path, offset, body);
    return {};
  });
  rpc.handle('copy.file', async (params) => {
    const { key, path, size, sha256 } = FileEnd.parse(params);
    folderOf(key).cut(path, size);
    const hash = createHash('sha256');
    for await (const bytes of createReadStream(join(staging, path))) hash.update(bytes);
    if (hash.digest('hex') === sha256) return {};
    throw new DrvsError('StorageDamaged', msg`the copy of ${path} differs from its source`, {
      hint: 'Check the disk of the target node.',
    });
  });
  rpc.handle('copy.end', async (params) => {
    const { key } = Copy.parse(params);
    await folderOf(key).sync();
    folderOf(key).close();
    moveToLostAndFound(dataFolder, [join(dataFolder, FILES), join(dataFolder, JOURNAL_FILE)]);
    for (const name of [JOURNAL_FILE, FILES]) renameSync(join(staging, name), join(dataFolder, name));
    hostFiles.syncFolder(dataFolder);
    return {};
  });
}
