/**
 * The node's storage pool. The agent reaches it only through child processes, so a hung mount never blocks it.
 *
 *     drvs-pool.json       the marker
 *     drvms/<id>/          root's, so that no supervisor can replace the folder that the agent mounts
 *         home/  state/    the DRVM's own
 *     applications/        JupyterLab and the like, and software environments
 *     trash/               folders of deleted DRVMs, until they are removed
 */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import {
  type ContainerSpec,
  DrvsError,
  joinMessages,
  LINUX_UIDS_PER_DRVM,
  type Localizable,
  MOOSEFS_TRAIT,
  msg,
  quotaStepOf,
  type Verdict,
  verdictOf,
} from '@drvs/contracts';
import { POOL_MARKER, StateFile } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { checkDrvmId } from '../drvm-id.js';
import { QUOTA_PROBE_UID } from '../images/host-users.js';
import type { HostLog } from '../log.js';
import { type CommandResult, runOnPool, unlessHung } from './pool-command.js';
import { IS_MOOSEFS, PoolHealth } from './pool-health.js';
import { PROVE_LIMIT, SET_LIMIT } from './quotas.js';

const GIB = 2 ** 30;
/** A quota lies this far past the limit, so that a full `/home` measures as full. */
const QUOTA_MARGIN_BYTES = 16 * 2 ** 20;
const CHECK_EVERY_MS = { inUse: 5_000, idle: 30_000 };
/** A hung pool must not keep the node out of the cluster. */
const FIRST_CHECK_MS = 2_000;
/** For several operations on a pool that has just responded. */
const SCRIPT_TIMEOUT_MS = 25_000;

/** Scripts work relative to the pool, so one that is unmounted meanwhile is not replaced by its mount point. */
const ENTER = `cd "$1" && [ -f ${POOL_MARKER} ] || { echo 'it is not mounted' >&2; exit 1; }\n`;
/** Fails if the folder cannot be read. Opening it makes an NFS client notice what other nodes have put there. */
const REFRESH = 'true <drvms';
const MISSING = 4;
/** After an adoption has given the DRVM another range of uids. Each person keeps their place in the range. */
const CHANGE_OWNER = `former=$(stat -c %u state) || exit 1
if [ "$former" != "$3" ] && [ -f state/accounts.json ]; then
  for uid in $(find home -xdev -printf '%U\\n' | sort -u); do
    [ $((uid / ${LINUX_UIDS_PER_DRVM})) != $((former / ${LINUX_UIDS_PER_DRVM})) ] || chown -hR --from="$uid" "$((uid - former + $3)):$3" home || exit 1
  done
  chown -hR "$3:$3" state || exit 1
elif [ "$former" != "$3" ]; then chown -hR "$3:$3" home state || exit 1
fi`;
/**
 * $2: the DRVM; $3: its uid; $4: a unique name, if the folder may be created; $5: set for personal accounts.
 * Of two nodes' renames one fails, because the folder is not empty. A rename of `home` alone would replace the empty one that a node has mounted.
 * CRIU reopens files as the task's root, whose capabilities a file server ignores. `noowner`, which new files inherit,
 * makes whoever reaches a file its owner; only the DRVM's group can pass the folder above.
 */
const OPEN = `${ENTER}${REFRESH}
if [ ! -d "drvms/$2/home" ] && [ -n "$4" ]; then
  new="drvms/.new-$4"
  mkdir -m 711 "$new" && mkdir -m 700 "$new/home" "$new/state" && chown "$3:$3" "$new/home" "$new/state" ||
    { rm -rf "$new"; exit 1; }
  mv -T "$new" "drvms/$2" 2>/dev/null || { rm -rf "$new"; mkdir -m 700 "drvms/$2/home" 2>/dev/null; }
  sync drvms
fi
${REFRESH} || exit 1
[ -d "drvms/$2/home" ] || exit ${MISSING}
cd "drvms/$2" && mkdir -p -m 700 state && chgrp "$3" . && chmod 710 . || exit 1
[ -z "$4" ] || chown --from=0 "$3:$3" home || exit 1
if [ -n "$5" ] && ${IS_MOOSEFS}; then echo 'MooseFS cannot keep personal homes private; create the DRVM with --accounts shared' >&2; exit 1; fi
${CHANGE_OWNER}
if ${IS_MOOSEFS}; then mfsseteattr -f noowner home >/dev/null || exit; fi
pwd -P`;
const SET_QUOTA = `${ENTER}${IS_MOOSEFS} || exit ${MISSING}; mfssetquota -L "$3" "drvms/$2/home"`;
const DISCARD = `${ENTER}${REFRESH} && mv -T "drvms/$2" "trash/$2.$3" && exit
${REFRESH} && [ ! -e "drvms/$2" ] && exit ${MISSING}`;
/** As SET_LIMIT, for a folder whose path the DRVM's supervisor could have made a link. */
const SET_STAGING_LIMIT = `${ENTER}[ "$(realpath -e "$3")" = "$(pwd -P)/$3" ] || { echo 'it is missing' >&2; exit 1; }\n${SET_LIMIT}`;
const HAS_IMPORTS = `${ENTER}[ -n "$(ls -A "drvms/$2/state/import" 2>/dev/null)" ]`;
const MEASURE = `${ENTER}stat -f -c '%b %f %a %S' .`;
const EMPTY_TRASH = `${ENTER}rm -rf --one-file-system trash/*`;

/** Kept with the slice: this node has seen the DRVM's folder in that pool, and has used `--fresh` up to `lineage`. */
const Seen = z.object({ poolId: z.string(), lineage: z.int() });
type Seen = z.infer<typeof Seen>;

/** A DRVM's folder in the pool, as its driver asks for it. */
export interface PoolClaim extends Pick<ContainerSpec, 'drvmId' | 'drvmName' | 'storage'> {
  /** The host user that owns its files. */
  uid: number;
  homeGiB: number;
  hasPersonalAccounts?: boolean;
}

export class Pool {
  readonly #health: PoolHealth;
  /** By DRVM, the limit that was last applied. */
  readonly #limits = new Map<string, { homeGiB: number; hasQuota: boolean }>();
  /** By DRVM, those whose quota is doubled for a restore. */
  readonly #restoring = new Map<string, PoolClaim>();
  /** By DRVM. A change of owner can take longer than a caller waits. */
  readonly #opening = new Map<string, Promise<CommandResult>>();
  /** Whether a quota other than MooseFS's holds in this pool. */
  #proof: Promise<CommandResult> | undefined;
  #trash: 'unknown' | 'emptying' | 'empty' = 'unknown';
  #timer: NodeJS.Timeout | undefined;

  /**
   * @param path undefined on a node without a pool
   * @param slicesFolder the agent's folder of DRVMs, on the node's own disk
   */
  constructor(
    private readonly path: string | undefined,
    private readonly slicesFolder: string,
    private readonly log: HostLog,
    private readonly quotaCommand = '',
  ) {
    this.#health = new PoolHealth(path ?? '');
    if (path !== undefined) return;
    this.#health.state = new DrvsError('StateConflict', 'this node has no storage pool', {
      hint: 'Start its agent with DRVS_POOL.',
    });
  }

  /** Begins the periodic checks. @param onChange called when `traits` or `notes` have changed */
  async watch(onChange: () => void): Promise<void> {
    if (this.path === undefined) return;
    this.#health.onChange = onChange;
    await unlessHung(this.path, this.#poll(), FIRST_CHECK_MS).catch(({ message }) => this.log.warn(message));
  }

  get isConfigured(): boolean {
    return this.path !== undefined;
  }

  get traits(): string[] {
    const { state, isMooseFs } = this.#health;
    return typeof state === 'string' ? [`pool:${state}`, ...(isMooseFs ? [MOOSEFS_TRAIT] : [])] : [];
  }

  get sizeGiB(): number | undefined {
    return this.#health.sizeGiB;
  }

  /** Why it cannot be used. */
  get notes(): Localizable[] {
    const { state } = this.#health;
    if (typeof state === 'string') return [];
    const { message, hint } = state.texts;
    return [hint ? joinMessages([message, hint], '. ') : message];
  }

  /** For `drvs doctor`. @returns nothing on a node without a pool */
  async diagnose(): Promise<Verdict | undefined> {
    if (this.path === undefined) return undefined;
    await this.#health.check(true);
    const { state, warning } = this.#health;
    if (typeof state !== 'string') return verdictOf('failed', state.texts.message, state.texts.hint);
    if (warning) return warning;
    this.#proof = undefined;
    const { code, output, error } = await this.#proveQuota();
    if (code === 0)
      return verdictOf('ok', msg`pool:${state}; a write past ${output.trim()} has failed, as it should`);
    if (this.quotaCommand === '') return { status: 'ok', detail: `pool:${state}`, remedy: null };
    return verdictOf(
      'warning',
      msg`the quota command ${this.quotaCommand} sets no limit that holds: ${error}`,
      msg`Fix that command. Until then, DRVS stops the writers of a full DRVM.`,
    );
  }

  #proveQuota(): Promise<CommandResult> {
    this.#proof ??= this.#run(`${ENTER}${PROVE_LIMIT}`, this.quotaCommand, String(QUOTA_PROBE_UID)).catch(
      ({ message }: Error) => {
        this.#proof = undefined;
        return { code: null, output: '', error: message };
      },
    );
    return this.#proof;
  }

  hasQuota(drvmId: string): boolean {
    return this.#limits.get(drvmId)?.hasQuota === true;
  }

  /** Whether the DRVM has a quota, and could reach it without filling the pool. */
  isConfined(drvmId: string): boolean {
    const limit = this.#limits.get(drvmId);
    return limit?.hasQuota === true && limit.homeGiB * GIB < this.#health.spareBytes;
  }

  /** By the latest check. @returns the pool's id */
  requireUsable(): string {
    const { state } = this.#health;
    if (typeof state === 'string') return state;
    throw state;
  }

  /** As `requireUsable`, after a new check. */
  async check(): Promise<string> {
    if (this.path !== undefined) {
      await this.#health.check();
      this.#pollAfter(CHECK_EVERY_MS.inUse, true);
    }
    return this.requireUsable();
  }

  /** Checks again before it refuses: an agent that has just started has not checked yet. */
  async ensureUsable(): Promise<void> {
    if (typeof this.#health.state !== 'string') await this.check();
  }

  /** Creates the folder only for a new DRVM, or once for `drvm start --fresh`. @returns its path, without links. @throws DrvsError StorageLost */
  async folderOf(claim: PoolClaim): Promise<string> {
    const { drvmId, storage } = claim;
    const poolId = await this.check();
    const record = StateFile.json(join(this.slicesFolder, checkDrvmId(drvmId), 'pool.json'), Seen);
    const seen = record.read();
    const lineage = Math.max(seen?.lineage ?? 0, storage?.reset?.lineage ?? 0);
    const isFresh = storage?.reset?.from === 'empty' && lineage > (seen?.lineage ?? 0);
    const { code, output, error } = await this.#open(
      claim,
      isFresh || (storage === undefined && seen === null),
    );
    if (code === MISSING) throw this.#lost(claim, poolId, seen);
    if (code !== 0) throw this.#failed(msg`the folder of ${claim.drvmName} cannot be prepared`, error);
    if (seen?.poolId !== poolId || seen.lineage !== lineage)
      record.write(JSON.stringify({ poolId, lineage }));
    this.#limits.delete(drvmId);
    await this.setLimit(claim);
    return output.replace(/\n$/, '');
  }

  /** Where a DRVM's folder is, if it has one. */
  async pathOf(drvmId: string): Promise<string> {
    await this.ensureUsable();
    return join(this.path!, 'drvms', checkDrvmId(drvmId));
  }

  async imagesFolder(): Promise<string> {
    await this.ensureUsable();
    return join(this.path!, 'images');
  }

  async applicationsFolder(): Promise<string> {
    await this.check();
    return join(this.path!, 'applications');
  }

  /** Of its whole file system. */
  async measure(): Promise<{ usedBytes: number; freeBytes: number }> {
    await this.ensureUsable();
    const { code, output, error } = await this.#run(MEASURE);
    if (code !== 0) throw this.#failed(msg`the used space cannot be read`, error);
    const [blocks = 0, unused = 0, available = 0, blockBytes = 0] = output.split(' ').map(Number);
    return { usedBytes: (blocks - unused) * blockBytes, freeBytes: available * blockBytes };
  }

  /**
   * Sets the directory quota, where the pool has one. Otherwise the supervisor measures.
   * @param steps with personal accounts, how far the primary wants the quota past the limit
   */
  async setLimit(claim: PoolClaim, steps?: number): Promise<void> {
    const { drvmId, homeGiB, uid } = claim;
    if (steps === undefined && this.#limits.get(drvmId)?.homeGiB === homeGiB) return;
    if (this.#restoring.has(drvmId)) this.#restoring.set(drvmId, claim);
    try {
      this.requireUsable();
      let result = await this.#run(SET_QUOTA, checkDrvmId(drvmId), String(homeGiB * GIB));
      if (result.code === MISSING && (await this.#proveQuota()).code === 0) {
        const args = [`drvms/${drvmId}/home`, this.#quotaOf(claim, steps), String(uid)];
        result = await this.#run(`${ENTER}${SET_LIMIT}`, this.quotaCommand, ...args);
      }
      const { code, error } = result;
      if (code !== 0 && code !== MISSING)
        this.log.warn({ drvm: drvmId, reason: error }, 'the quota cannot be set');
      this.#limits.set(drvmId, { homeGiB, hasQuota: code === 0 });
    } catch (error) {
      this.log.warn({ drvm: drvmId }, (error as Error).message);
    }
  }

  /**
   * A file cannot be renamed into another project, so a restore must write its files in that of `/home`.
   * The quota is doubled until the former files are gone.
   */
  async shareQuota(claim: PoolClaim, session: string): Promise<void> {
    const { drvmId, uid } = claim;
    if (this.#health.isMooseFs || (await this.#proveQuota()).code !== 0) return;
    this.#restoring.set(checkDrvmId(drvmId), claim);
    await this.setLimit(claim, 1);
    const args = [`drvms/${drvmId}/state/import/${session}`, this.#quotaOf(claim), String(uid)];
    const { code, error } = await this.#run(SET_STAGING_LIMIT, this.quotaCommand, ...args);
    if (code !== 0) throw this.#failed(msg`the folder of the restore cannot be given a quota`, error);
  }

  /** In bytes. */
  #quotaOf({ drvmId, homeGiB, hasPersonalAccounts }: PoolClaim, steps = 1): string {
    const marginBytes = hasPersonalAccounts ? steps * quotaStepOf(homeGiB * GIB) : QUOTA_MARGIN_BYTES;
    return String((homeGiB * GIB + marginBytes) * (this.#restoring.has(drvmId) ? 2 : 1));
  }

  async #endRestores(): Promise<void> {
    for (const [drvmId, claim] of this.#restoring) {
      if ((await runOnPool(HAS_IMPORTS, this.path!, drvmId)).code === 0) continue;
      if (this.#restoring.get(drvmId) !== claim) continue;
      this.#restoring.delete(drvmId);
      await this.setLimit(claim, 1);
    }
  }

  /** For the isolation of its slice. */
  describeLimit(drvmId: string): string[] {
    const limit = this.#limits.get(drvmId);
    return limit
      ? [`/home: ${limit.hasQuota ? 'directory quota' : 'measured only'} (${limit.homeGiB} GiB)`]
      : [];
  }

  /** Deletes a DRVM's files for all nodes. The space is freed in the background. @returns whether it had any */
  async deleteFolder(drvmId: string): Promise<boolean> {
    await this.check();
    const { code, error } = await this.#run(DISCARD, checkDrvmId(drvmId), randomUUID());
    if (code !== 0 && code !== MISSING)
      throw this.#failed(msg`the folder of the DRVM cannot be deleted`, error);
    this.#limits.delete(drvmId);
    this.#restoring.delete(drvmId);
    this.#trash = 'unknown';
    void this.#emptyTrash();
    return code === 0;
  }

  async #poll(): Promise<void> {
    await this.#health.check();
    const isUsable = typeof this.#health.state === 'string';
    const delayMs = isUsable && this.#limits.size === 0 ? CHECK_EVERY_MS.idle : CHECK_EVERY_MS.inUse;
    this.#pollAfter(delayMs, isUsable);
  }

  #pollAfter(delayMs: number, isUsable = false): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      if (isUsable) void Promise.all([this.#emptyTrash(), this.#endRestores()]);
      void this.#poll();
    }, delayMs).unref();
  }

  #open({ drvmId, uid, hasPersonalAccounts }: PoolClaim, mayCreate: boolean): Promise<CommandResult> {
    const opening = this.#opening.getOrInsertComputed(drvmId, () =>
      runOnPool(
        OPEN,
        this.path!,
        drvmId,
        String(uid),
        mayCreate ? randomUUID() : '',
        hasPersonalAccounts ? 'yes' : '',
      ).finally(() => this.#opening.delete(drvmId)),
    );
    return unlessHung(this.path!, opening, SCRIPT_TIMEOUT_MS);
  }

  async #emptyTrash(): Promise<void> {
    if (this.#trash !== 'unknown') return;
    this.#trash = 'emptying';
    const { code, error } = await runOnPool(EMPTY_TRASH, this.path!);
    if (code !== 0) this.log.warn({ reason: error }, 'the trash of the storage pool is not empty yet');
    if (this.#trash === 'emptying') this.#trash = code === 0 ? 'empty' : 'unknown';
  }

  #run(script: string, ...args: string[]): Promise<CommandResult> {
    return unlessHung(this.path!, runOnPool(script, this.path!, ...args), SCRIPT_TIMEOUT_MS);
  }

  #lost({ drvmId, drvmName }: PoolClaim, poolId: string, seen: Seen | null): DrvsError {
    const other =
      seen && seen.poolId !== poolId ? msg`: it is pool ${poolId}, not ${seen.poolId} as before` : '';
    return new DrvsError(
      'StorageLost',
      msg`the storage pool ${this.path} has no folder drvms/${drvmId}/home with the files of ${drvmName}${other}`,
      { hint: 'Mount the right pool, or bring the folder back.' },
    );
  }

  #failed(what: Localizable, reason: string): DrvsError {
    const isFull = /No space left|quota exceeded/i.test(reason);
    return new DrvsError(
      isFull ? 'InsufficientResources' : 'StateConflict',
      msg`${what} in the storage pool ${this.path}: ${reason}`,
      { hint: isFull ? 'Free space in the pool.' : 'Mount it writable, and without squashing root.' },
    );
  }
}
