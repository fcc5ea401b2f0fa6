/**
 * The SIF files that a DRVM's tasks have run, by digest. The pool has a copy of each, so that a task can move after its file
 * has changed. Each node unpacks that as a user without privileges: the kernel never parses a user's file system.
 */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { chown, mkdir, readdir, rename, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { type ContainerImage, DrvsError, MAX_IMAGE_FILES, msg } from '@drvs/contracts';
import { KeyedQueue } from '@drvs/drvmm-core/async';
import { fitsShare, withReserve } from '../../../driver/fair-share.js';
import { removeFolder } from '../../../host/images/child.js';
import { UNPACKER_UID } from '../../../host/images/host-users.js';
import { hexOf } from '../../../host/images/image-pool.js';
import { execute, program } from '../../../host/programs.js';
import { hostProgramFolder } from '../../../supervisor/host/init-program.js';
import { hostUid } from '../../../supervisor/host/spec.js';
import { hostIdsOf } from '../checkpoint/home-commands.js';
import type { SliceResources } from '../slice-resources.js';
import type { Task } from '../task.js';
import { SIF_HEAD_BYTES, squashfsOffsetOf, unusableSif } from './sif.js';

const GIB = 2 ** 30;
const MAX_SIF_GIB = 16;
const MAX_UNPACKED_GIB = 64;
/** The copies may take as much of the pool as `/home`, and at least this. */
const MIN_CACHE_GIB = 4;
/** Left free in the pool and on the node. */
const RESERVE_BYTES = GIB;
/** A task that has just asked for a copy is about to start. */
const PROTECTED_SECONDS = 300;
const MARK_EVERY_MS = 30_000;
const MAX_KNOWN_FILES = 1_000;
const WORK_TIMEOUT_MS = 3_600_000;

const ENTER = 'cd "$1" && mkdir -p -m 700 containers && cd containers || exit; shift\n';
/** Also marks it as used. */
const HAS_COPY = `${ENTER}true <.; if [ -f "$1.sif" ]; then touch "$1.sif" && echo yes; fi`;
/** Prints the free bytes, and then a line for each copy. */
const LIST = `${ENTER}find . -name 'draft.*' -mmin +120 -delete
echo $(($(stat -f -c '%a * %S' .)))
find . -name '*.sif' -printf '%f %s %T@\\n' | while read -r name rest; do echo "$name $rest $(readlink "$name.uid")"; done`;
/** $1: the digest; $2: the uid of the person whose share the copy counts against. */
const CHARGE = `${ENTER}ln -sfn "$2" "$1.sif.uid"`;
const REMOVE = `${ENTER}rm -f -- "$@"`;
/** $1: the digest; $2: the size; then the command that reads the file. */
const COPY = `${ENTER}hex=$1 bytes=$2; shift 2; draft=$(mktemp draft.XXXXXX) || exit; trap 'rm -f "$draft"' EXIT
"$@" | head -c "$bytes" >"$draft" && chmod 644 "$draft" && sync "$draft" || exit
[ "$(sha256sum <"$draft")" = "$hex  -" ] || { echo 'the file has changed while it was read' >&2; exit 1; }
mv "$draft" "$hex.sif"`;
const READ_HEAD = `"$@" | head -c ${SIF_HEAD_BYTES} | base64 -w0`;
/** $1: the copy; $2: an empty folder; $3: the uid; then the command. The user can reach the copy and that folder alone. */
const AS_UNPACKER = `exec 3<"$1" && cd "$2" && uid=$3 && shift 3 && exec unshare --net setpriv --reuid $uid --regid $uid --clear-groups --no-new-privs "$@"`;
/** $1: unsquashfs; $2: the offset. Prints the number of files and their bytes, up to the limit. */
const MEASURE = `"$1" -o "$2" -lln /dev/fd/3 | awk '{ bytes += $3 + 4096 } NR > ${MAX_IMAGE_FILES} { exit } END { printf "%d %.0f", NR, bytes }'`;
const UNPACK = `"$1" -o "$2" -d root -no-xattrs -quiet -no-progress -processors 2 -excludes /dev/fd/3 dev >&2 && chmod -R a+rX,u+w,ug-s root`;

interface Copy {
  hex: string;
  bytes: number;
  usedAt: number;
  /** Of the person who ran it first. */
  uid: number | undefined;
}

export class ContainerImages {
  /** Digests, by the identity and version of a file, and when the pool's copy was last marked as used. */
  readonly #known = new Map<string, { hex: string; markedAtMs: number }>();
  readonly #queue = new KeyedQueue<string>();

  constructor(
    private readonly slice: SliceResources,
    private readonly tasks: () => readonly Task[],
  ) {}

  /** The file is opened as the task would open it. @param keep the digests that tasks use. @throws DrvsError */
  async import(task: Task, path: string, keep: readonly string[]): Promise<{ digest: string }> {
    const reader = await this.#readerOf(task, path);
    const version = await execute(reader[0]!, [...reader.slice(1), 'identify']).catch((error: Error) => {
      throw new DrvsError(
        'NotFound',
        msg`the image ${path} cannot be opened: ${error.message.split(': ').at(-1)}`,
      );
    });
    const hex = await this.#queue.run(version, async () => {
      const bytes = Number.parseInt(version, 10);
      const [known, nowMs] = [this.#known.get(version), Date.now()];
      if (known && Math.abs(nowMs - known.markedAtMs) < MARK_EVERY_MS) return known.hex;
      const hex = known?.hex ?? (await this.#digestOf(reader, bytes));
      if ((await this.#inPool(HAS_COPY, hex)) === '') {
        const uid = task.identity.account?.uid;
        await this.#makeRoom(bytes, keep, uid);
        await this.#inPool(COPY, hex, String(bytes), ...reader);
        if (uid !== undefined) await this.#inPool(CHARGE, hex, String(uid));
      }
      if (this.#known.size >= MAX_KNOWN_FILES) this.#known.clear();
      this.#known.set(version, { hex, markedAtMs: nowMs });
      return hex;
    });
    return { digest: `sha256:${hex}` };
  }

  /** Unpacks the image at its first use on this node. @throws DrvsError */
  async rootOf({ kind, digest }: ContainerImage): Promise<string> {
    if (kind === 'image') {
      const { spec, node } = this.slice;
      if (spec.linux!.images?.some((image) => image.digest === digest)) return node.images.rootOf(digest);
      throw new DrvsError('NotFound', 'the department no longer has the image of this container');
    }
    const target = join(this.#folder, hexOf(digest));
    if (!existsSync(target))
      await this.#queue.run(
        'unpack',
        this.slice.unlessClosed(async () => {
          if (!existsSync(target)) await this.#unpack(hexOf(digest), target);
        }),
      );
    return join(target, 'root');
  }

  /** When the slice closes. */
  async removeUnpacked(): Promise<void> {
    await this.#queue.settled();
    if (existsSync(this.#folder)) await removeFolder(this.#folder);
  }

  get #folder(): string {
    return join(this.slice.node.containersFolder, this.slice.drvmId);
  }

  async #readerOf({ identity, site, initPid }: Task, path: string): Promise<string[]> {
    const { uid, gid, groups } = hostIdsOf({
      uid: hostUid(this.slice.spec),
      account: identity.account,
      site,
    });
    return [
      join(await hostProgramFolder(), 'drvs-read-as'),
      `/proc/${initPid}/root`,
      [uid, gid, ...groups].join(),
      path,
    ];
  }

  async #digestOf(reader: readonly string[], bytes: number): Promise<string> {
    if (bytes > MAX_SIF_GIB * GIB) throw unusableSif(msg`it is larger than ${MAX_SIF_GIB} GiB`);
    squashfsOffsetOf(Buffer.from(await this.#run(READ_HEAD, ...reader), 'base64'), bytes);
    return (await this.#run(`"$@" | head -c ${bytes} | sha256sum`, ...reader)).slice(0, 64);
  }

  /** Removes the copies that were used longest ago. They are made again from their files. */
  async #makeRoom(bytes: number, keep: readonly string[], uid: number | undefined): Promise<void> {
    const { freeBytes, copies } = await this.#list();
    const limitGiB = Math.max(MIN_CACHE_GIB, this.slice.spec.linux!.homeGiB);
    const usedBytes = copies.reduce((sum, copy) => sum + copy.bytes, 0);
    const isInUse = ({ hex, usedAt }: Copy): boolean =>
      keep.includes(`sha256:${hex}`) || Date.now() / 1_000 - usedAt < PROTECTED_SECONDS;
    const capacity = uid === undefined ? limitGiB * GIB : withReserve(limitGiB * GIB);
    const inUse = copies.filter(isInUse).map((copy) => ({ uid: copy.uid, amount: copy.bytes }));
    const isWithinShare = uid === undefined || fitsShare(capacity, inUse, { uid, amount: bytes });
    let lacking = bytes - Math.min(capacity - usedBytes, freeBytes - RESERVE_BYTES);
    const unused: string[] = [];
    for (const copy of copies.sort((a, b) => a.usedAt - b.usedAt)) {
      if (lacking <= 0 || isInUse(copy)) continue;
      unused.push(`${copy.hex}.sif`, `${copy.hex}.sif.uid`);
      lacking -= copy.bytes;
    }
    if (lacking > 0 || !isWithinShare)
      throw new DrvsError(
        'InsufficientResources',
        msg`the images in use and this one exceed the DRVM's ${limitGiB} GiB for them, or the room in the pool`,
        {
          hint: 'Give the DRVM more disk, or wait until other containers have ended.',
        },
      );
    if (unused.length > 0) await this.#inPool(REMOVE, ...unused);
  }

  async #list(): Promise<{ freeBytes: number; copies: Copy[] }> {
    const [free, ...lines] = (await this.#inPool(LIST)).trim().split('\n');
    const copies = lines
      .map((line) => line.split(' '))
      .map(([name, bytes, usedAt, uid]) => ({
        hex: name!.slice(0, 64),
        bytes: Number(bytes),
        usedAt: Number(usedAt),
        uid: uid ? Number(uid) : undefined,
      }));
    return { freeBytes: Number(free), copies };
  }

  async #unpack(hex: string, target: string): Promise<void> {
    const { copies } = await this.#list();
    const copy = copies.find((each) => each.hex === hex);
    if (copy === undefined)
      throw new DrvsError('NotFound', 'the storage pool no longer has the image of this container');
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    const kept = [
      ...copies.map((each) => each.hex),
      ...this.tasks()
        .flatMap(({ identity, containerRoots }) => [identity.container ?? [], containerRoots].flat())
        .map(({ digest }) => hexOf(digest)),
    ];
    for (const name of await readdir(this.#folder))
      if (!kept.includes(name)) await removeFolder(join(this.#folder, name));
    const source = join(this.slice.sources.poolFolder, 'containers', `${hex}.sif`);
    const offset = squashfsOffsetOf(
      Buffer.from(await this.#run(READ_HEAD, 'cat', source), 'base64'),
      copy.bytes,
    );
    const [draft, unsquashfs] = [`${target}.${randomUUID()}`, await program('unsquashfs')];
    const asUnpacker = (script: string): Promise<string> =>
      this.#run(
        AS_UNPACKER,
        source,
        draft,
        String(UNPACKER_UID),
        'sh',
        '-c',
        script,
        'sh',
        unsquashfs,
        String(offset),
      ).catch((error: Error) => {
        this.slice.signal.throwIfAborted();
        throw unusableSif(msg`it cannot be unpacked (${error.message.split('\n').at(-1)!.slice(-200)})`);
      });
    try {
      await mkdir(draft, { mode: 0o700 });
      await chown(draft, UNPACKER_UID!, UNPACKER_UID!);
      await this.#requireRoom((await asUnpacker(MEASURE)).split(' ').map(Number));
      await asUnpacker(UNPACK);
      await rename(draft, target);
    } finally {
      await removeFolder(draft);
    }
  }

  async #requireRoom([files = 0, bytes = 0]: readonly number[]): Promise<void> {
    if (files > MAX_IMAGE_FILES || bytes > MAX_UNPACKED_GIB * GIB)
      throw unusableSif(msg`it holds more than ${MAX_IMAGE_FILES} files or ${MAX_UNPACKED_GIB} GiB`);
    const { bavail, bsize } = await statfs(this.#folder);
    if (bytes + RESERVE_BYTES > bavail * bsize)
      throw new DrvsError('InsufficientResources', "the node's disk has no room for the unpacked image", {
        hint: 'Ask an administrator to free space on the node.',
      });
  }

  async #inPool(script: string, ...args: string[]): Promise<string> {
    await this.slice.node.pool.ensureUsable();
    return this.#run(script, this.slice.sources.poolFolder, ...args);
  }

  #run(script: string, ...args: string[]): Promise<string> {
    return execute('sh', ['-c', script, 'sh', ...args], {
      timeoutMs: WORK_TIMEOUT_MS,
      signal: this.slice.signal,
    });
  }
}
