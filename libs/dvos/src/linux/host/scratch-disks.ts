/**
 * A job's `/tmp` on the node's disk: an ext4 file system in a sparse file. So its size is hard, and a copy keeps its inode numbers.
 * The copy for a move or a suspension waits in `scratch/` of the DRVM's folder in the pool, which only root can open.
 */

import { existsSync, mkdirSync, rmdirSync, statfsSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, type Localizable, msg, TaskIdentity } from '@drvs/contracts';
import { runOnPool, unlessHung } from '../../host/pool/pool-command.js';
import { REQUIRE_SPARE } from '../../host/pool/pool-reserve.js';
import { execute } from '../../host/programs.js';
import { listNames } from '../../host/sysfs.js';
import { hostUid } from '../../supervisor/host/spec.js';
import { mib } from './checkpoint/checkpoint-store.js';
import { unmountAll } from './mounts.js';
import { Bind } from './oci-spec.js';
import { SliceResources } from './slice-resources.js';

const MIB = 1_048_576;
/** The journal, the inode tables and the kernel's reserve. */
const OVERHEAD = { share: 0.08, bytes: 16 * MIB };
/** Left for the node's other data. */
const KEPT_FREE_BYTES = 1_024 * MIB;
const COPY_TIMEOUT_MS = 6 * 3_600_000;

/** $1: the image; $2: the mount point. The loop device goes with the last mount. */
const MOUNT = `device=$(losetup --find --show "$1") || exit
losetup --direct-io=on "$device" 2>/dev/null
mount --no-mtab --make-private -t ext4 -o nosuid,nodev,discard,noinit_itable "$device" "$2"; code=$?
losetup --detach "$device"; exit $code`;
/** $3: the host uid of the tasks' root. */
const CREATE = `mke2fs -q -t ext4 -b 4096 -i 8192 -m 0 -E "lazy_itable_init=1,lazy_journal_init=1,nodiscard,root_owner=$3:$3" "$1" &&
(${MOUNT}) && rmdir "$2/lost+found" && chmod 1777 "$2"`;
/** $3: the copy. The name has ext4's mount count, because agents before 0.5 replace a copy and leave its checksum. */
const CHECKSUM_FILE = `"$3.$(od -An -j1076 -N2 -tu2 "$3" | tr -d ' ').sum"`;
const SAVE = `${REQUIRE_SPARE}umask 077; trap 'rm -f "$3.part"' EXIT
mkdir -p "\${3%/*}" && sync -f "$2" && require_spare "\${3%/*}" "$(du -B1 "$1" | cut -f 1)" &&
cp --sparse=always "$1" "$3.part" && sync "$3.part" && rm -f "$3".*.sum && mv -T "$3.part" "$3"`;
const compareWith = (image: string): string =>
  `{ cksum <"${image}" | cmp -s - "$sum" || { echo 'the copy is damaged: its checksum differs' >&2; exit 1; }; }`;
/** dd drops the cached pages, so the second read comes from the storage. */
const SAVE_VERIFIED = `${SAVE} && sum=${CHECKSUM_FILE} && cksum <"$3" >"$sum" && sync "$sum" "\${3%/*}" &&
dd if="$3" iflag=nocache count=0 status=none && ${compareWith('$3')}`;
const LOAD = `umask 077; true <"\${3%/*}" && cp --sparse=always "$3" "$1" && sum=${CHECKSUM_FILE} &&
{ [ ! -e "$sum" ] || ${compareWith('$1')}; } && sync "$1" && (${MOUNT})`;

export class ScratchDisks {
  #copies = 0;

  constructor(private readonly slice: SliceResources) {}

  /** Changes while a disk is being copied. A pool that hangs is noticed by its own checks. */
  get progress(): number {
    return this.#copies > 0 && this.slice.node.pool.notes.length === 0 ? Date.now() : 0;
  }

  /**
   * @param source `kept`: the one that the task had on this node
   * @returns what the task mounts
   * @throws DrvsError InsufficientResources
   */
  async provide({ pid, reservation }: TaskIdentity, source: 'new' | 'copy' | 'kept'): Promise<Bind[]> {
    if (!reservation?.scratchMiB) return [];
    const point = this.#pointOf(pid);
    if (source !== 'kept') {
      await this.remove(pid);
      const bytes =
        Math.ceil((reservation.scratchMiB * MIB * (1 + OVERHEAD.share) + OVERHEAD.bytes) / MIB) * MIB;
      this.#reserve(pid, bytes);
      mkdirSync(point);
      if (source === 'new') await this.#run(msg`created`, CREATE, pid, String(hostUid(this.slice.spec, 0)));
      else await this.#run(msg`restored`, LOAD, pid, this.#copyOf(pid));
    }
    return [{ source: point, destination: '/tmp', isWritable: true }];
  }

  /** While the task is held. @param isStored the copy will wait in the pool, so it gets a checksum */
  async saveCopy({ pid, reservation }: TaskIdentity, isStored: boolean): Promise<void> {
    if (reservation?.scratchMiB)
      await this.#run(
        msg`copied to the storage pool`,
        isStored ? SAVE_VERIFIED : SAVE,
        pid,
        this.#copyOf(pid),
      );
  }

  async discardCopy(pid: number): Promise<void> {
    const { poolFolder } = this.slice.sources;
    await unlessHung(poolFolder, runOnPool('rm -f "$1" "$1".*.sum', this.#copyOf(pid)));
  }

  async remove(pid: number): Promise<void> {
    const point = this.#pointOf(pid);
    if (existsSync(point)) {
      await unmountAll(point);
      rmdirSync(point);
    }
    await rm(this.#imageOf(pid), { force: true });
  }

  /** When the slice closes, also after a reboot. */
  async removeAll(): Promise<void> {
    const names = listNames(this.slice.node.scratchFolder).filter((name) =>
      name.startsWith(`${this.slice.drvmId}.`),
    );
    for (const name of names) await this.remove(Number(name.split('.')[1]));
  }

  /** In the sizes that jobs ask for. @param tasks those of this slice */
  measure(tasks: readonly TaskIdentity[]): { offeredMiB: number; maxMiB: number } {
    const { freeBytes, takenBytes } = this.#space();
    const usableMiB = (bytes: number): number =>
      Math.max(0, Math.floor((bytes - OVERHEAD.bytes) / (1 + OVERHEAD.share) / MIB) - 1);
    const ownMiB = tasks
      .filter(({ pid }) => existsSync(this.#imageOf(pid)))
      .reduce((sum, { reservation }) => sum + (reservation?.scratchMiB ?? 0), 0);
    return { offeredMiB: usableMiB(freeBytes) + ownMiB, maxMiB: usableMiB(freeBytes + takenBytes) };
  }

  /** Every disk of the node may still grow to its size. */
  #space(): { freeBytes: number; takenBytes: number } {
    const folder = this.slice.node.scratchFolder;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const { bavail, bsize } = statfsSync(folder);
    const disks = listNames(folder).flatMap(
      (name) => statSync(join(folder, name), { throwIfNoEntry: false }) ?? [],
    );
    const promised = disks.reduce((sum, { size, blocks }) => sum + Math.max(0, size - blocks * 512), 0);
    return {
      freeBytes: bavail * bsize - promised - KEPT_FREE_BYTES,
      takenBytes: disks.reduce((sum, { size }) => sum + size, 0),
    };
  }

  #reserve(pid: number, bytes: number): void {
    const { freeBytes } = this.#space();
    if (bytes > freeBytes)
      throw new DrvsError(
        'InsufficientResources',
        msg`its scratch disk needs ${mib(bytes)}, and the node has ${mib(Math.max(0, freeBytes))} free`,
        {
          hint: 'Ask for less with --tmp, or wait until other jobs have ended.',
        },
      );
    writeFileSync(this.#imageOf(pid), '', { mode: 0o600 });
    truncateSync(this.#imageOf(pid), bytes);
  }

  async #run(done: Localizable, script: string, pid: number, ...more: string[]): Promise<void> {
    this.#copies++;
    try {
      await execute('sh', ['-c', script, 'sh', this.#imageOf(pid), this.#pointOf(pid), ...more], {
        timeoutMs: COPY_TIMEOUT_MS,
      });
    } catch (error) {
      throw new DrvsError(
        'StateConflict',
        msg`its scratch disk cannot be ${done}: ${(error as Error).message}`,
        {
          hint: 'The node needs e2fsprogs and loop devices, and the storage pool needs room for what the job has in /tmp.',
        },
      );
    } finally {
      this.#copies--;
    }
  }

  #imageOf(pid: number): string {
    return join(this.slice.node.scratchFolder, `${this.slice.drvmId}.${pid}.img`);
  }

  #pointOf(pid: number): string {
    return join(this.slice.folder.mounts, `scratch-${pid}`);
  }

  #copyOf(pid: number): string {
    return join(this.slice.sources.poolFolder, 'scratch', `${pid}.img`);
  }
}
