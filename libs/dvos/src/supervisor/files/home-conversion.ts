/**
 * Converts the `/home` of a shared account to the layout of personal accounts, while no task runs.
 *
 *     1. A journal records where each name at the top goes.
 *     2. Those names move to `shared/`, and links keep their paths. If one fails, all move back.
 *     3. The group gets the owner's permissions, and relative links are corrected. This is never undone.
 *     4. `/home` passes to the tasks' root, and the journal is removed.
 *
 * With an heir, the names move to that person's home instead, and step 3 gives the files to their account.
 * Every step can be repeated, so a conversion that was interrupted continues.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, open, readFile, rmdir, unlink } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';
import { DrvsError, FIRST_PERSONAL_UID, HomeConversion, msg, SHARED_FOLDER, TASK_UID } from '@drvs/contracts';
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

const Journal = z.object({
  /** The folder in `/home` that gets the files, and whether it existed. */
  target: z.string().default(SHARED),
  hadShared: z.boolean(),
  moves: z.array(z.tuple([z.string(), z.string()])),
});
type Journal = z.infer<typeof Journal>;

/** @throws DrvsError with the reason `HomeConversion.undone` if every file is still in its former place */
export async function convertHome(
  folder: string,
  calls: FileCalls,
  { mayRefuse, heir }: z.infer<typeof HomeConversion.params>,
): Promise<void> {
  const conversion = new Conversion(folder, calls, mayRefuse, heir?.name ?? SHARED);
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
    private readonly target: string,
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
      await home.setOwner(journal.target, uid, uid);
    } catch (error) {
      await moveBack(home, journal);
      await unlink(this.#journalPath);
      this.hasBegun = false;
      throw error;
    }
    await using target = await home.enter(journal.target, 'write');
    const isShared = journal.target === SHARED;
    await target.inode.setMode(isShared ? 0o2775 : 0o700);
    if (isShared) await this.calls.shareWithGroup({ uid, gid: uid, groups: [] }, target.inode);
    await correctLinks(target, journal);
    if (!isShared) {
      const change = ['-hR', `--from=+${uid}`, `+${rootUid + FIRST_PERSONAL_UID}`];
      await promisify(execFile)('chown', [...change, join(this.folder, HOME, journal.target)]);
    }
    // The homes must inherit nothing.
    for (const name of Object.values(ACL_ATTRIBUTES)) await this.calls.removeAttribute(home.inode, name);
    await home.inode.setMode(0o755);
    await top.setOwner(HOME, rootUid, uid);
    await promisify(execFile)('sync', ['-f', join(this.folder, HOME)]);
    await unlink(this.#journalPath);
    await top.sync();
  }

  async #plan(home: Directory): Promise<Journal> {
    const { target } = this;
    if ((await home.stat(target))?.isDirectory() === false) {
      if (this.mayRefuse)
        throw new DrvsError('StateConflict', msg`${`/${HOME}/${target}`} exists and is not a directory`, {
          hint: 'Rename it, and convert the DRVM again.',
        });
      await home.move(target, home, freeName(target, new Set(await home.names())));
    }
    await removeEmptyUploadFolder(home);
    await using folder = await home.enter(target, 'write').catch(unless('ENOENT'));
    const names = await home.names();
    const present = new Set(await folder?.names());
    const taken = new Set([...present, ...names]);
    const journal: Journal = { target, hadShared: folder !== null, moves: [] };
    for (const name of names) {
      if (name === target || (present.has(name) && (await isLinkTo(home, name, `${target}/${name}`))))
        continue;
      journal.moves.push([name, present.has(name) ? freeName(name, taken) : name]);
    }
    await writeDurablyAsync(this.#journalPath, JSON.stringify(journal));
    return journal;
  }

  async #move(home: Directory, { target, moves }: Journal): Promise<void> {
    await home.createDirectory(target).catch(unless('EEXIST'));
    await using folder = await home.enter(target, 'write');
    for (const [from, to] of moves) {
      this.path = `/${HOME}/${from}`;
      if ((await folder.stat(to)) === null) await home.move(from, folder, to).catch(unless('ENOENT'));
      // Everybody can list the links, so a private file gets none. Virtual environments need the path of their folder.
      const isPrivateFile = target !== SHARED && (await folder.stat(to))?.isFile();
      if (!from.startsWith('.') && from !== SHARED && !isPrivateFile)
        await home.createSymlink(from, `${target}/${to}`).catch(unless('EEXIST'));
    }
    this.path = `/${HOME}/${target}`;
  }
}

async function moveBack(home: Directory, { target, moves, hadShared }: Journal): Promise<void> {
  await using folder = await home.enter(target, 'write').catch(unless('ENOENT'));
  if (folder === null) return;
  for (const [from, to] of moves) {
    if ((await folder.stat(to)) === null) continue;
    if (await isLinkTo(home, from, `${target}/${to}`)) await unlink(home.pathOf(from));
    await folder.move(to, home, from);
  }
  if (!hadShared) await rmdir(home.pathOf(target));
  await home.sync();
}

/** Release 0.4.0 could stop with some names in its staging folder, or with all of them there and some links made. */
async function undoFormerRelease(home: Directory): Promise<void> {
  await using staging = await home.enter(FORMER_STAGING, 'write');
  for (const name of await staging.names()) {
    if (await isLinkTo(home, name, `${SHARED}/${name}`)) await unlink(home.pathOf(name));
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
async function correctLinks(folder: Directory, { target: top, moves }: Journal): Promise<void> {
  const root = `/${HOME}/${top}`;
  const [newNames, formerNames] = [new Map(moves), new Map(moves.map(([from, to]) => [to, from]))];
  await using stack = new DirectoryStack(folder);
  for (const [path, target] of await relativeLinksIn(folder)) {
    const names = path.split('/');
    const former = ['', HOME, formerNames.get(names[0]!) ?? `${top}/${names[0]}`, ...names.slice(1)].join(
      '/',
    );
    const wanted = posix
      .resolve(former, '..', target)
      .replace(/^\/home\/([^/]+)/, (_, name) =>
        name === top ? root : `${root}/${newNames.get(name) ?? name}`,
      );
    if (posix.resolve(root, path, '..', target) === wanted || names.length > MAX_DEPTH) continue;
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

const isLinkTo = async (home: Directory, name: string, path: string): Promise<boolean> =>
  !name.startsWith('.') && (await home.target(name).catch(unless('ENOENT', 'EINVAL'))) === path;

/** `NAME.1`, or the next free number. It is added to `taken`. */
function freeName(name: string, taken: Set<string>): string {
  for (let number = 1; ; number++) {
    const free = `${nameOf(bytesOf(name).subarray(0, 240))}.${number}`;
    if (taken.size < taken.add(free).size) return free;
  }
}
