/** From a DRVM to this machine. Nothing is written through a link below the target, whatever the DRVM sends. */
import {
  chmodSync,
  createWriteStream,
  lstatSync,
  lutimesSync,
  mkdirSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { posix } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import {
  DrvsError,
  decodeFrame,
  type FileStat,
  splitContents,
  type TreeEntry,
  TreePage,
} from '@drvs/contracts';
import { isNodeAway } from '../api/client.js';
import { sinkOf } from '../attach/output-sink.js';
import { Failure, usage } from '../failure.js';
import { draftBeside, explainingBreak } from './download.js';
import { drvmPaths, localPaths } from './path-rules.js';
import { copiedMode, type Transfer } from './transfer.js';

type Attributes = Omit<TreeEntry, 'path' | 'inline'>;

/** @param typed the source as the user wrote it, whose last component decides the name */
export async function copyOut(
  transfer: Transfer,
  source: FileStat,
  typed: string,
  target: string,
): Promise<void> {
  const { path, kind } = source;
  if (kind === 'device') throw new Failure('NotAFile', `${path} is a device, not a file`);
  if (target === '-') {
    if (kind === 'directory') throw usage('a directory cannot be copied to standard output');
    const sink = sinkOf(transfer.shell);
    for await (const chunk of download(transfer, path, source.size)) await sink.write('stdout', chunk);
    return;
  }
  const attributes = { ...source, kind, modifiedMs: Date.parse(source.modifiedAt) };
  const existing = statSync(target, { throwIfNoEntry: false });
  const name = existing?.isDirectory() ? drvmPaths.nameOf(typed) : null;
  const local = name === null ? target : transfer.names.claim(target, name);
  if (kind === 'directory') {
    transfer.assertRecursive(path);
    const isMerged = existing?.isDirectory() === true && name === null;
    if (existing === undefined) mkdirSync(local, { recursive: true });
    else if (!isMerged) ensureDirectory(local);
    await copyTree(transfer, path, local);
    if (!isMerged) setAttributes(local, attributes);
  } else if (existing?.isCharacterDevice() || existing?.isFIFO() || /^\/dev\/(std|fd\/)/.test(target)) {
    const device = createWriteStream(target, { flags: 'a' });
    await pipeline(download(transfer, path, source.size), device);
    transfer.copied(device.bytesWritten);
  } else {
    const directory = localPaths.directoryOf(local);
    if (!statSync(directory, { throwIfNoEntry: false }))
      throw new Failure('NotFound', `there is no directory ${directory} here`);
    await replace(transfer, path, local, attributes, null);
  }
}

async function copyTree(transfer: Transfer, source: string, target: string): Promise<void> {
  /** Those known to be real directories here. */
  const directories = new Map<string, { local: string; entry: TreeEntry }>();
  for await (const [entry, content] of entriesBelow(transfer, source)) {
    const inside = posix.join(source, entry.path);
    const parent = posix.dirname(entry.path);
    const directory = parent === '.' ? target : directories.get(parent)?.local;
    try {
      if (directory === undefined) transfer.failed(inside, 'its directory was not copied');
      else if (entry.kind === 'special') transfer.skipSpecial(inside);
      else {
        const local = transfer.names.claim(directory, posix.basename(entry.path));
        if (entry.kind === 'directory') {
          ensureDirectory(local);
          directories.set(entry.path, { local, entry });
        } else await replace(transfer, inside, local, entry, content);
      }
    } catch (error) {
      if (endsCopy(error)) throw error;
      const { message, hint } = error as Failure;
      transfer.failed(inside, hint ? `${message}. ${hint}` : message);
    }
  }
  // Last and deepest first: filling a directory changes its time, and its mode may forbid that.
  for (const { local, entry } of [...directories.values()].reverse()) setAttributes(local, entry);
}

/** The next entry would fail in the same way. */
function endsCopy(error: unknown): boolean {
  const { code = '' } = error as NodeJS.ErrnoException;
  return (
    isNodeAway(error) || ['ENOSPC', 'EDQUOT', 'EROFS', 'ApiUnreachable', 'NotAuthenticated'].includes(code)
  );
}

async function* entriesBelow(
  { api, drvm, signal }: Transfer,
  path: string,
): AsyncGenerator<[TreeEntry, Uint8Array | null]> {
  let after: string | null = null;
  do {
    const response = await api.open('get', '/drvms/{drvm}/files/tree', {
      drvm,
      query: { path, after },
      signal,
    });
    const { header, body } = decodeFrame(await buffer(response));
    const page = TreePage.safeParse(header).data;
    const entries = page && splitContents(page.entries, body);
    if (!page || !entries) throw new Failure('NotDrvs', `the listing of ${path} is malformed`);
    yield* entries;
    after = page.next;
  } while (after !== null);
}

async function* download(transfer: Transfer, path: string, size: number): AsyncGenerator<Buffer> {
  const { api, drvm, signal } = transfer;
  const open = (checkFrom?: number, silenceMs?: number) =>
    api.open('get', '/drvms/{drvm}/files/content', { drvm, query: { path, checkFrom }, signal, silenceMs });
  yield* transfer.withProgress(explainingBreak(await open(), path, open), path, size);
}

/** Writes a file or link beside its place and renames it, so that it appears whole and follows no link. */
async function replace(
  transfer: Transfer,
  inside: string,
  local: string,
  entry: Attributes,
  content: Uint8Array | null,
): Promise<void> {
  const draft = draftBeside(local);
  let bytes = content?.length ?? 0;
  try {
    if (entry.kind === 'symlink') makeLink(entry.target ?? '', draft);
    else if (content !== null) writeFileSync(draft, content, { flag: 'wx', mode: 0o600 });
    else {
      writeFileSync(draft, '', { flag: 'wx', mode: 0o600 });
      const file = createWriteStream(draft, { flags: 'r+' });
      await pipeline(download(transfer, inside, entry.size), file);
      bytes = file.bytesWritten;
    }
    setAttributes(draft, entry);
    renameSync(draft, local);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
  if (entry.kind === 'symlink') transfer.counts.links++;
  else transfer.copied(bytes);
}

function makeLink(target: string, path: string): void {
  try {
    symlinkSync(localPaths.linkFromDrvm(target), path);
  } catch (cause) {
    if (!localPaths.isWindows || (cause as NodeJS.ErrnoException).code !== 'EPERM') throw cause;
    throw new Failure('NotAllowed', 'Windows does not let this account create symbolic links', {
      hint: 'Turn on Developer Mode, or copy the file that the link points to.',
      cause,
    });
  }
}

function ensureDirectory(path: string): void {
  const existing = lstatSync(path, { throwIfNoEntry: false });
  if (existing === undefined) mkdirSync(path, 0o700);
  else if (!existing.isDirectory()) {
    throw new DrvsError('AlreadyExists', `${path} exists here and is not a directory`, {
      hint: 'Remove it, or copy to another place.',
    });
  } else if (!localPaths.isWindows && (existing.mode & 0o700) !== 0o700)
    chmodSync(path, existing.mode | 0o700);
}

function setAttributes(path: string, { kind, mode, modifiedMs }: Attributes): void {
  // On Windows a mode only sets the read-only attribute, which would keep the next download from replacing the file.
  if (kind !== 'symlink' && !localPaths.isWindows) chmodSync(path, copiedMode(mode, kind));
  // A double cannot hold most fractions of a second; aiming at the middle of the microsecond keeps that exact.
  const seconds = modifiedMs / 1000;
  lutimesSync(path, new Date(), Number.isInteger(seconds) ? seconds : seconds + 5e-7);
}
