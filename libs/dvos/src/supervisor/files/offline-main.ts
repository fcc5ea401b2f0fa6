/** The process that reads and writes the files of stopped DRVMs for an agent, which a hung pool must not block. */
import { lstat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DrvsError, msg, withBody } from '@drvs/contracts';
import { type Params, parseParameters } from '../../driver/methods.js';
import { storedLog } from '../../processes/output-log.js';
import { systemError, unless } from './directory.js';
import { fileError } from './file-errors.js';
import { list, readFile, removeEntry, rename, stat, writeFile } from './file-operations.js';
import { COMMITTED, FILLING } from './home-replacement.js';
import { type HomeFolder, Lookup } from './lookup.js';
import { type OfflineRequest, peerOver } from './offline-files.js';
import { readTree } from './tree-batches.js';

const peer = peerOver(process);

async function homeAt(folder: string): Promise<HomeFolder> {
  const found = (path: string) => lstat(join(folder, path)).catch(unless('ENOENT'));
  const [home, ...staged] = await Promise.all(
    ['home', `state/import/${COMMITTED}`, `state/import/${FILLING}`].map(found),
  );
  if (!home)
    throw new DrvsError('StorageLost', msg`the storage pool has no folder ${folder}/home`, {
      hint: 'Mount the right pool, or bring the folder back.',
    });
  if (staged.some(Boolean))
    throw new DrvsError('StateConflict', 'a restore of the DRVM is not finished', {
      hint: 'Start the DRVM, which finishes it.',
    });
  return { folder, owner: home.uid };
}

function serve<M extends `file.${'stat' | 'list' | 'read' | 'readTree' | 'write' | 'rename' | 'remove'}`>(
  method: M,
  done: string,
  work: (home: HomeFolder, params: Params<M>, body: Uint8Array) => Promise<unknown>,
): void {
  peer.handle(method, async (request, { body }) => {
    const { folder, params } = request as OfflineRequest;
    const parsed = parseParameters(method, params);
    const { path, from } = parsed as { path?: string; from?: string };
    try {
      return (await work(await homeAt(folder), parsed, body)) ?? {};
    } catch (error) {
      throw fileError(error, dirname(dirname(folder)), path ?? from ?? '', done);
    }
  });
}

serve('file.stat', 'found', (home, { path, ofLink }) => stat(home, path, ofLink));
serve('file.list', 'listed', (home, { path }) => list(home, path));
serve('file.read', 'read', async (home, params) => {
  const { bytes, ...result } = await readFile(home, params);
  return withBody(result, bytes);
});
serve('file.readTree', 'read', async (home, { path, after, changedAfterMs }) => {
  const { page, contents } = await readTree(home, path, after, changedAfterMs);
  return withBody(page, contents);
});
serve('file.write', 'written', writeFile);
serve('file.rename', 'renamed', (home, { from, to, noReplace }) => rename(home, from, to, noReplace));
serve('file.remove', 'removed', async (home, { path }) => {
  await using found = await Lookup.of(home, path, 'write');
  if (!(await removeEntry(found))) throw systemError('ENOTEMPTY');
});
peer.handle('process.readOutput', async (request) => {
  const { folder, params } = request as OfflineRequest;
  const { pid, offset } = parseParameters('process.readOutput', params);
  return (await storedLog(join(folder, 'state'), pid)).readPiece(offset);
});
