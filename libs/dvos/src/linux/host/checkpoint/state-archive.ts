/**
 * Packs all of CRIU's files but the pages into one. CRIU does as root whatever they say, and they pass through unprivileged
 * supervisors, so they are authenticated with a key that only the DRVM's agents can read. Pages are only the task's memory.
 *
 *     contents of the files | manifest (JSON) | HMAC-SHA-256 of the manifest | length of the manifest (u32)
 */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fchmodSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { setImmediate as yieldTurn } from 'node:timers/promises';
import {
  CheckpointFile,
  DrvsError,
  type Localizable,
  msg,
  STATE_FILE,
  type TaskIdentity,
} from '@drvs/contracts';
import { z } from 'zod';

const CHUNK_BYTES = 1_048_576;
const MAC_BYTES = 32;
const TRAILER_BYTES = MAC_BYTES + 4;
const MAX_MANIFEST_BYTES = 16 * 1_048_576;
export const PAGES_FILE = /^pages-\d+\.img$/;
const PACKED = /^(?!pages-)\w[\w.-]*\.(img|json)$/;

const Manifest = z.object({
  version: z.literal(1),
  pid: z.int(),
  slot: z.int(),
  packed: z.array(z.object({ name: z.string().regex(PACKED), bytes: z.int().min(0), sha256: z.string() })),
  pages: z.array(CheckpointFile),
});
type Manifest = z.infer<typeof Manifest>;

const macOf = (key: string, manifest: Buffer): Buffer => createHmac('sha256', key).update(manifest).digest();

const damaged = (why: Localizable): DrvsError =>
  new DrvsError('StorageDamaged', msg`the checkpoint is damaged: ${why}`);

/** @returns the files that make up the checkpoint */
export async function packState(folder: string, key: string, task: TaskIdentity): Promise<CheckpointFile[]> {
  const sized = (name: string): CheckpointFile => ({ name, bytes: statSync(join(folder, name)).size });
  const names = readdirSync(folder);
  const pages = names.filter((name) => PAGES_FILE.test(name)).map(sized);
  if (existsSync(join(folder, STATE_FILE))) return [...pages, sized(STATE_FILE)];
  const draft = join(folder, `${STATE_FILE}.part`);
  using archive = open(draft, 'w');
  const manifest: Manifest = { version: 1, pid: task.pid, slot: task.slot, packed: [], pages };
  for (const { name, bytes } of names.filter((name) => PACKED.test(name)).map(sized)) {
    using file = open(join(folder, name), 'r');
    manifest.packed.push({ name, bytes, sha256: await copy(file.fd, 0, bytes, archive.fd) });
  }
  const text = Buffer.from(JSON.stringify(manifest));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(text.length);
  writeFileSync(archive.fd, Buffer.concat([text, macOf(key, text), length]));
  renameSync(draft, join(folder, STATE_FILE));
  return [...pages, sized(STATE_FILE)];
}

/** The archive may change meanwhile: what counts is the hash of the agent's own copy. @throws DrvsError StorageDamaged */
export async function unpackState(
  folder: string,
  key: string,
  task: TaskIdentity,
  archiveBytes: number,
): Promise<void> {
  if (!existsSync(join(folder, STATE_FILE))) throw damaged(msg`its state is missing`);
  using archive = open(join(folder, STATE_FILE), 'r');
  const manifest = readManifest(archive.fd, archiveBytes, key);
  if (manifest.pid !== task.pid || manifest.slot !== task.slot) throw damaged(msg`it is of another task`);
  for (const { name, bytes } of manifest.pages) {
    const size = statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? -1;
    if (size < bytes) throw damaged(msg`${name} is incomplete`);
  }
  let offset = 0;
  for (const { name, bytes, sha256 } of manifest.packed) {
    using file = open(join(folder, name), 'w');
    if ((await copy(archive.fd, offset, bytes, file.fd)) !== sha256) throw damaged(msg`${name} has changed`);
    offset += bytes;
  }
}

function readManifest(fd: number, archiveBytes: number, key: string): Manifest {
  const end = archiveBytes - TRAILER_BYTES;
  const trailer = readExactly(fd, end, Buffer.alloc(TRAILER_BYTES));
  const length = trailer.readUInt32BE(MAC_BYTES);
  if (length > MAX_MANIFEST_BYTES) throw damaged(msg`it has no manifest`);
  const text = readExactly(fd, end - length, Buffer.alloc(length));
  if (!timingSafeEqual(macOf(key, text), trailer.subarray(0, MAC_BYTES))) {
    throw damaged(msg`no agent of this DRVM has signed it`);
  }
  const manifest = Manifest.safeParse(JSON.parse(text.toString()));
  if (!manifest.success) throw damaged(msg`its format is that of another release`);
  return manifest.data;
}

function readExactly(fd: number, position: number, into: Buffer): Buffer {
  if (position < 0 || readSync(fd, into, 0, into.length, position) < into.length)
    throw damaged(msg`it is cut short`);
  return into;
}

/** The files are in memory, so only a large one is worth a pause for other work. @returns the SHA-256 */
async function copy(from: number, offset: number, bytes: number, to: number): Promise<string> {
  const hash = createHash('sha256');
  const buffer = Buffer.allocUnsafe(Math.min(bytes, CHUNK_BYTES));
  for (let done = 0; done < bytes; done += buffer.length) {
    if (done > 0) await yieldTurn();
    const chunk = readExactly(from, offset + done, buffer.subarray(0, bytes - done));
    hash.update(chunk);
    writeFileSync(to, chunk);
  }
  return hash.digest('hex');
}

function open(path: string, flags: 'r' | 'w'): { fd: number } & Disposable {
  const fd = openSync(path, flags);
  if (flags === 'w') fchmodSync(fd, 0o644);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
