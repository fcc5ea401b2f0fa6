/** The file API on `/home`, for a process that may open the files. */

import { constants } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { posix } from 'node:path';
import { DrvsError, msg, RpcContext, withBody } from '@drvs/contracts';
import { FileMethods, ModeMethods } from '../../driver/methods.js';
import { actingAs, HostIds } from './acting-as.js';
import { fileError } from './file-errors.js';
import { list, makeDirectory, readFile, removeEntry, rename, stat, writeFile } from './file-operations.js';
import { HomeFolder, Lookup } from './lookup.js';
import { type WriteBatch, writeInBatch } from './piece-batches.js';
import { PoolAccess } from './pool-access.js';
import { removeTree } from './remove-tree.js';
import { setMode } from './set-mode.js';
import { readTree, writeTree } from './tree-batches.js';

/** Adds the body to a regular file that exists. */
export const APPEND = 'file.append';

/** From the agent to home-server-main.ts. */
export interface HomeRequest {
  method: string;
  params: unknown;
  /** Absent for a method of backups. */
  ids?: HostIds;
  homeGiB: number;
}

export type HomeFileMethods = FileMethods &
  ModeMethods & {
    [APPEND]: (params: { path: string }, context: RpcContext) => Promise<object>;
  };

/** @param ids those of a person, for a process of root */
export function homeFileMethods(home: HomeFolder, access: PoolAccess, ids?: HostIds): HomeFileMethods {
  async function on<T>(path: string, done: string, work: () => Promise<T>): Promise<T> {
    try {
      return await access.run('files', ids ? () => actingAs(ids, work) : work);
    } catch (error) {
      throw fileError(error, access.pool, path, done);
    }
  }

  async function remove(path: string, recursive: boolean): Promise<void> {
    const found = await on(path, 'removed', () => Lookup.of(home, path, 'write'));
    try {
      if (await on(path, 'removed', () => removeEntry(found))) return;
      if (recursive) return await removeTree(access, found.directory, found.name, path, ids, home.isAsPerson);
      throw new DrvsError('StateConflict', msg`${path} is a directory that is not empty`, {
        hint: 'Use recursive removal to remove its contents.',
      });
    } finally {
      access.cleanUp(() => found[Symbol.asyncDispose]());
    }
  }

  const done = (): Record<string, never> => ({});
  return {
    'file.write'(params, { body }) {
      const { path, offset, draftOf, mustExist, truncate, size } = params;
      const open = (write?: WriteBatch): Promise<{ size: number }> =>
        on(path, 'written', () => writeFile(home, params, body, write));
      const continuesUpload = draftOf && mustExist && !truncate && size === undefined;
      return continuesUpload
        ? writeInBatch(`${home.folder} ${ids?.uid} ${path}`, offset, body, open)
        : open();
    },
    async 'file.read'(params) {
      const { bytes, ...result } = await on(params.path, 'read', () => readFile(home, params));
      return withBody(result, bytes);
    },
    async 'file.readTree'({ path, after, changedAfterMs }) {
      const { page, contents } = await on(path, 'read', () =>
        readTree(home, path, after, changedAfterMs, (error, below) =>
          fileError(error, access.pool, posix.join(path, below), 'read'),
        ),
      );
      return withBody(page, contents);
    },
    'file.writeTree'({ path, entries }, { body }) {
      const explain = (error: unknown, below: string): DrvsError =>
        fileError(error, access.pool, below, 'written');
      return on(path, 'written', () => writeTree(home, path, entries, body, explain)).then(done);
    },
    'file.stat': ({ path, ofLink }) => on(path, 'found', () => stat(home, path, ofLink)),
    'file.list': ({ path }) => on(path, 'listed', () => list(home, path)),
    'file.makeDirectory': ({ path, parents }) =>
      on(path, 'created', () => makeDirectory(home, path, parents)).then(done),
    'file.rename': ({ from, to, noReplace }) =>
      on(`${from} → ${to}`, 'renamed', () => rename(home, from, to, noReplace)).then(done),
    'file.setMode': (params) =>
      setMode(
        home,
        params,
        (work) => on(params.path, 'changed', work),
        (held) => access.cleanUp(async () => held[Symbol.asyncDispose]()),
      ),
    'file.remove': ({ path, recursive }) => remove(path, recursive).then(done),
    [APPEND]: ({ path }, { body }) => on(path, 'written', () => append(home, path, body)).then(done),
  };
}

async function append(home: HomeFolder, path: string, bytes: Uint8Array): Promise<void> {
  await using found = await Lookup.of(home, path, 'read', { follow: true });
  await using inode = await found.directory.hold(found.name);
  if (inode.stats.isFile())
    await appendFile(inode.path, bytes, {
      flag: constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK,
    });
}
