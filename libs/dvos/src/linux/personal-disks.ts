/** Each person's use of `/home` against their limit and their share of its reserve. An owner is a host uid. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  AccountDisk,
  DrvsError,
  hostUidOf,
  Localizable,
  MAX_QUOTA_STEPS,
  msg,
  quotaStepOf,
  StoredAccount,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { z } from 'zod';
import { logFailure } from '../driver/log-failure.js';
import { replaceFile } from '../processes/state-files.js';
import { ifMissing } from '../processes/state-folder.js';
import { PersonalLimits } from '../supervisor/files/home-usage.js';
import { Parts } from '../supervisor/primary/parts.js';
import { DiskShares } from './disk-shares.js';

const MIB = 1_048_576;
const FILE = 'disk-shares.json';
const Stored = z.array(z.object({ owner: z.int(), usedBytes: z.number(), takenBytes: z.number() }));
/** An agent that starts puts the quota back to its first step. */
const REPEAT_QUOTA_MS = 60_000;
const MAX_NAMED = 5;

export class PersonalDisks implements PersonalLimits {
  isMeasured = false;
  shares = new DiskShares();
  /** The contents of the file. Undefined until it has been read. */
  #stored: string | undefined;
  #quota: { steps: number; repeat: Deadline } | undefined;
  #accounts: { all: readonly StoredAccount[]; byOwner: Map<number, StoredAccount> } | undefined;

  constructor(
    private readonly deps: Parts<'files' | 'people' | 'spec' | 'slice' | 'stateFolder' | 'signal'>,
  ) {}

  /** @param uid of an account */
  ownerOf(uid: number): number {
    const linux = this.deps.spec().linux!;
    return linux.accounts === 'site' ? uid : hostUidOf(linux, uid);
  }

  accountOf(owner: number): StoredAccount | undefined {
    const { all } = this.deps.people.table!;
    if (this.#accounts?.all !== all)
      this.#accounts = { all, byOwner: new Map(all.map((each) => [this.ownerOf(each.uid), each])) };
    return this.#accounts.byOwner.get(owner);
  }

  /** What the owner may still add. Negative past their limit. */
  roomOf(owner: number): number {
    return Math.min(this.shares.roomOf(owner), this.#fixedRoomOf(owner));
  }

  diskOf(uid: number): AccountDisk | undefined {
    if (!this.isMeasured) return undefined;
    const owner = this.ownerOf(uid);
    const usedBytes = this.shares.usedBy(owner);
    return { usedBytes, allowedBytes: Math.max(0, usedBytes + this.roomOf(owner)) };
  }

  fits(uid: number, bytes: number): boolean {
    return bytes <= this.roomOf(this.ownerOf(uid));
  }

  count(uid: number, bytes: number): void {
    if (bytes > 0) this.shares.add(this.ownerOf(uid), bytes);
  }

  refusal(uid: number, refused: Localizable): DrvsError {
    const { usedBytes, allowedBytes } = this.diskOf(uid)!;
    return new DrvsError(
      'InsufficientResources',
      msg`${refused}, because ${this.reasonOf(this.ownerOf(uid))}`,
      {
        hint: 'Remove files or the output of runs, or ask a manager of the DRVM for more room. SSH and consoles still open.',
        details: { class: 'diskGiB', usedBytes, limitBytes: allowedBytes },
      },
    );
  }

  /** Why the owner cannot add more. */
  reasonOf(owner: number): Localizable {
    const { shares } = this;
    const name = this.#nameOf(owner);
    const used = Math.ceil(shares.usedBy(owner) / MIB);
    const allowed = Math.max(0, Math.floor((shares.usedBy(owner) + this.roomOf(owner)) / MIB));
    if (this.#fixedRoomOf(owner) <= shares.roomOf(owner))
      return msg`${name} uses ${used} MiB of /home, and has a limit of ${allowed} MiB`;
    if (shares.roomOf(owner) < 0 && !shares.hasTaken(owner)) return msg`/home or its storage pool is full`;
    return msg`${name} uses ${used} MiB of /home and may use ${allowed} MiB, as the rest is kept for other people`;
  }

  get causes(): string[] {
    return this.shares.shares
      .slice(0, MAX_NAMED)
      .flatMap(({ owner }) => (this.shares.roomOf(owner) < 0 ? String(this.#nameOf(owner)) : []));
  }

  async measured(used: ReadonlyMap<number, number> | undefined, usedBytes: number): Promise<void> {
    if (used === undefined) {
      this.isMeasured = false;
      return;
    }
    const { files } = this.deps;
    const { roomBytes } = await files.poolSpace();
    if (this.#stored === undefined) await this.#load();
    this.shares.update(used, Math.min(files.disk.limitBytes, usedBytes + roomBytes));
    this.isMeasured = true;
    await this.#extendQuota(roomBytes).catch(logFailure('extending the quota'));
    // The brake must not wait for a sync on a pool that a writer is flooding.
    this.#store().catch(logFailure('storing the disk shares'));
  }

  #fixedRoomOf(owner: number): number {
    const account = this.accountOf(owner);
    const limitMiB = account && (account.diskLimitMiB ?? this.deps.spec().linux!.personalDiskMiB);
    return (limitMiB ?? Number.POSITIVE_INFINITY) * MIB - this.shares.usedBy(owner);
  }

  /** Files from before a conversion belong to the shared account. */
  #nameOf(owner: number): Localizable {
    return this.accountOf(owner)?.name ?? msg`the shared account`;
  }

  /** @param roomBytes of the pool. Other DRVMs need most of it */
  async #extendQuota(roomBytes: number): Promise<void> {
    const { files, slice } = this.deps;
    if (!files.hasQuota) return;
    const stepBytes = quotaStepOf(files.disk.limitBytes);
    const taken = Math.floor(Math.min(this.shares.excessBytes, Math.max(0, roomBytes) / 2) / stepBytes);
    const steps = Math.min(MAX_QUOTA_STEPS, 1 + taken);
    if (this.#quota?.steps === steps && (steps === 1 || !this.#quota.repeat.hasPassed)) return;
    await slice.agent('home.extendQuota', { steps });
    this.#quota = { steps, repeat: new Deadline(REPEAT_QUOTA_MS) };
  }

  async #load(): Promise<void> {
    const { stateFolder } = this.deps;
    const path = join(stateFolder.path, FILE);
    this.#stored = await stateFolder.guard(() => readFile(path, 'utf8').catch(ifMissing('[]')));
    this.shares = new DiskShares(Stored.parse(JSON.parse(this.#stored)));
  }

  /** Without it, the next primary would not know who has filled the disk. */
  async #store(): Promise<void> {
    const { stateFolder, signal } = this.deps;
    await stateFolder.guard(async () => {
      const text = JSON.stringify(this.shares.shares);
      if (text === this.#stored || signal.aborted) return;
      await replaceFile(stateFolder, join(stateFolder.path, FILE), text);
      this.#stored = text;
    });
  }
}
