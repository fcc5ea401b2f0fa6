/**
 * Converts the `/home` of a shared account to the layout of personal accounts, while no task runs.
 *
 *     1. A journal records where each name at the top goes.
 *     2. Those names move to `shared/`, and links keep their paths. If one fails, all move back.
 *     3. The group gets the owner's permissions, and relative links are corrected. This is never undone.
 *     4. `/home` passes to the tasks' root, and the journal is removed.
 *
 * Every step can be repeated, so a conversion that was interrupted continues.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, open, readFile, rmdir, unlink } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { DrvsError, HomeConversion, msg, SHARED_FOLDER, TASK_UID } from '@drvs/contracts';
import { writeDurablyAsync } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { ACL_ATTRIBUTES } from './archive-acls.js';
import { Directory, DirectoryStack, MAX_DEPTH, unless } from './directory.js';
import type { FileCalls } from './file-calls.js';
import { fileError } from './file-errors.js';
import { HOME } from './lookup.js';
import { bytesOf, nameOf } from './names.js';
import { temporaryName } from './personal-uploads.js';

/** Beside `home`, where only root can write. */
export const CONVERSION_JOURNAL = 'conversion.json';
/** The folder in which release 0.4.0 gathered the files. */
export const FORMER_STAGING = '.drvs-shared';
const SHARED = posix.basename(SHARED_FOLDER);

const Journal = z.object({ hadShared: z.boolean(), moves: z.array(z.tuple([z.string(), z.string()])) });
type Journal = z.infer<typeof Journal>;

/** @throws DrvsError with the reason `HomeConversion.undone` if every file is still in its former place */
export async function convertHome(
  folder: string,
  calls: FileCalls,
  { mayRefuse }: z.infer<typeof HomeConversion.params>,
): Promise<void> {
  const conversion = new Conversion(folder, calls, mayRefuse);
  try {
    await conversion.run();
  } catch (cause) {
    const { code, texts } = fileError(cause, join(folder, '../..'), conversion.path, 'converted');
    throw new DrvsError(code === 'InsufficientResources' ? code : 'StateConflict', texts.message, {
      hint: texts.hint ?? 'Ask an administrator to check the storage pool.',
      details: conversion.hasBegun ? undefined : { reason: HomeConversion.undone },
    });
  }
}

class Conversion {
  /** What is being changed, for error messages. */
  path = `/${HOME}`;
  hasBegun = false;
  readonly #journalPath: string;

  constructor(
    private readonly folder: string,
    private readonly calls: FileCalls,
    private readonly mayRefuse: boolean,
  ) {
    this.#journalPath = join(folder, CONVERSION_JOURNAL);
  }

  async run(): Promise<void> {
    // The DRVM may be started meanwhile, also on another node. The lock stays with this descriptor.
    await using lock = await open(join(this.folder, 'conversion.lock'), 'w', 0o600);
    const [lockStatus] = await once(spawn('flock', ['0'], { stdio: [lock.fd, 'ignore', 'inherit'] }), 'exit');
    const { uid } = await lstat(join(this.folder, 'state'));
    const rootUid = uid - TASK_UID;
    await using top = await Directory.open(this.folder, uid, 'write');
    await using home = await top.enter(HOME, 'write');
    const recorded = await readFile(this.#journalPath, 'utf8').catch(unless('ENOENT'));
    if (recorded === null && (await home.stat(FORMER_STAGING))?.isDirectory()) {
      await top.setOwner(HOME, uid, uid);
      await undoFormerRelease(home);
    } else if (recorded === null && Number(home.inode.stats.uid) === rootUid) return;
    // Without locks, only the DRVM's own first use converts, so two conversions still never overlap.
    if (lockStatus !== 0 && recorded === null && this.mayRefuse)
      throw new DrvsError('StateConflict', 'the storage pool refuses file locks, which a conversion needs');
    const journal = recorded === null ? await this.#plan(home) : Journal.parse(JSON.parse(recorded));
    this.hasBegun = true;
    try {
      await this.#move(home, journal);
      await home.setOwner(SHARED, uid, uid);
    } catch (error) {
      await moveBack(home, journal);
      await unlink(this.#journalPath);
      this.hasBegun = false;
      throw error;
    }
    await using shared = await home.enter(SHARED, 'write');
    await shared.inode.setMode(0o2775);
    await this.calls.shareWithGroup({ uid, gid: uid, groups: [] }, shared.inode);
    await correctLinks(shared, journal);
    // The homes must inherit nothing.
    for (const name of Object.values(ACL_ATTRIBUTES)) await this.calls.removeAttribute(home.inode, name);
    await home.inode.setMode(0o755);
    await top.setOwner(HOME, rootUid, uid);
    await promisify(execFile)('sync', ['-f', join(this.folder, HOME)]);
    await unlink(this.#journalPath);
    await top.sync();
  }

  async #plan(home: Directory): Promise<Journal> {
    if ((await home.stat(SHARED))?.isDirectory() === false) {
      if (this.mayRefuse)
        throw new DrvsError('StateConflict', msg`${SHARED_FOLDER} exists and is not a directory`, {
          hint: 'Rename it, and convert the DRVM again.',
        });
      await home.move(SHARED, home, freeName(SHARED, new Set(await home.names())));
    }
    await removeEmptyUploadFolder(home);
    await using shared = await home.enter(SHARED, 'write').catch(unless('ENOENT'));
    const names = await home.names();
    const present = new Set(await shared?.names());
    const taken = new Set([...present, ...names]);
    const journal: Journal = { hadShared: shared !== null, moves: [] };
    for (const name of names) {
      if (name === SHARED || (present.has(name) && (await isLinkTo(home, name, name)))) continue;
      journal.moves.push([name, present.has(name) ? freeName(name, taken) : name]);
    }
    await writeDurablyAsync(this.#journalPath, JSON.stringify(journal));
    return journal;
  }

  async #move(home: Directory, { moves }: Journal): Promise<void> {
    await home.createDirectory(SHARED).catch(unless('EEXIST'));
    await using shared = await home.enter(SHARED, 'write');
    for (const [from, to] of moves) {
      this.path = `/${HOME}/${from}`;
      if ((await shared.stat(to)) === null) await home.move(from, shared, to).catch(unless('ENOENT'));
      if (!from.startsWith('.')) await home.createSymlink(from, `${SHARED}/${to}`).catch(unless('EEXIST'));
    }
    this.path = SHARED_FOLDER;
  }
}

async function moveBack(home: Directory, { moves, hadShared }: Journal): Promise<void> {
  await using shared = await home.enter(SHARED, 'write').catch(unless('ENOENT'));
  if (shared === null) return;
  for (const [from, to] of moves) {
    if ((await shared.stat(to)) === null) continue;
    if (await isLinkTo(home, from, to)) await unlink(home.pathOf(from));
    await shared.move(to, home, from);
  }
  if (!hadShared) await rmdir(home.pathOf(SHARED));
  await home.sync();
}

/** Release 0.4.0 could stop with some names in its staging folder, or with all of them there and some links made. */
async function undoFormerRelease(home: Directory): Promise<void> {
  await using staging = await home.enter(FORMER_STAGING, 'write');
  for (const name of await staging.names()) {
    if (await isLinkTo(home, name, name)) await unlink(home.pathOf(name));
    await staging.move(
      name,
      home,
      (await home.stat(name)) ? freeName(name, new Set(await home.names())) : name,
    );
  }
  await rmdir(home.pathOf(FORMER_STAGING));
}

async function removeEmptyUploadFolder(home: Directory): Promise<void> {
  const unlessInUse = unless('ENOENT', 'ENOTDIR', 'ENOTEMPTY', 'EEXIST');
  await using own = await home.enter('.drvs', 'write').catch(unlessInUse);
  if (own === null) return;
  await rmdir(own.pathOf('run')).catch(unlessInUse);
  await rmdir(home.pathOf('.drvs')).catch(unlessInUse);
}

/** A relative link that would now lead to another file gets an absolute target. */
async function correctLinks(shared: Directory, { moves }: Journal): Promise<void> {
  const [newNames, formerNames] = [new Map(moves), new Map(moves.map(([from, to]) => [to, from]))];
  await using stack = new DirectoryStack(shared);
  for (const [path, target] of await relativeLinksIn(shared)) {
    const names = path.split('/');
    const former = ['', HOME, formerNames.get(names[0]!) ?? `${SHARED}/${names[0]}`, ...names.slice(1)].join(
      '/',
    );
    const wanted = posix
      .resolve(former, '..', target)
      .replace(/^\/home\/([^/]+)/, (top, name) =>
        name === SHARED ? top : `${SHARED_FOLDER}/${newNames.get(name) ?? name}`,
      );
    if (posix.resolve(SHARED_FOLDER, path, '..', target) === wanted || names.length > MAX_DEPTH) continue;
    const [directory, draft] = [await stack.moveTo(names.slice(0, -1), 'write'), temporaryName()];
    await directory
      .createSymlink(draft, wanted)
      .then(() => directory.move(draft, directory, names.at(-1)))
      .catch(unless('EPERM', 'ENAMETOOLONG'));
  }
}

async function relativeLinksIn({ inode }: Directory): Promise<[path: string, target: string][]> {
  const root = `${inode.path.replace('self', String(process.pid))}/`;
  const args = [root, '-xdev', '-type', 'l', '!', '-lname', '/*', '-printf', '%P\\0%l\\0'];
  const { stdout } = await promisify(execFile)('find', args, { encoding: 'latin1', maxBuffer: 2 ** 28 });
  const decoded = (text = ''): string => nameOf(Buffer.from(text, 'latin1'));
  return Array.from(stdout.matchAll(/([^\0]+)\0([^\0]+)\0/g), ([, path, target]) => [
    decoded(path),
    decoded(target),
  ]);
}

const isLinkTo = async (home: Directory, name: string, sharedName: string): Promise<boolean> =>
  !name.startsWith('.') &&
  (await home.target(name).catch(unless('ENOENT', 'EINVAL'))) === `${SHARED}/${sharedName}`;

/** `NAME.1`, or the next free number. It is added to `taken`. */
function freeName(name: string, taken: Set<string>): string {
  for (let number = 1; ; number++) {
    const free = `${nameOf(bytesOf(name).subarray(0, 240))}.${number}`;
    if (taken.size < taken.add(free).size) return free;
  }
}
