/**
 * Suspends and resumes a `mol` DRVM (docs/internals/suspend.md).
 *
 *     running ──system.suspend──▶ suspended ──all containers stop and start──▶ dormant ──load, revoke, activate──▶ running
 *                                                                                 └─ damaged, restored or stopped: no programs
 *
 * Invariants:
 * - An image exists only while no program runs and no request can change the files: the primary revokes it before either.
 * - An image names the versions of the files that it fits. Resuming commits a later version first, so no other copy of it,
 *   and no disk that was rolled back, counts as current again.
 * - The replicas of those versions are marked, and wait for the primary until a user gives the image up (suspension-mark.ts).
 */

import {
  compareVersions,
  DrvsError,
  msg,
  type ResumeRefusal,
  type RpcPeer,
  type StorageVersion,
  type SuspendResult,
} from '@drvs/contracts';
import { poll, unlessAborted } from '@drvs/drvmm-core/async';
import type { DrvmMethod, Params } from '@drvs/dvos/driver';
import {
  AWAIT_NODES_MS,
  discardsImage,
  RESTORED,
  RESUME_RETRY_MS,
  RESUMING,
  refusalOf,
  suspendedError,
  suspendWithin,
} from '@drvs/dvos/driver';
import { endingOfSignal, SIGKILL } from '@drvs/dvos/processes';
import type { ContainerParts } from '../container/parts.js';
import { NODE_LOST, type PreviousIncarnation } from '../primary/exit-reasons.js';
import type { PrimarySeat } from '../primary/seat.js';
import type { FreezeLock } from '../switchover/source.js';
import { installSystemPrograms } from '../userland/system-programs.js';
import { ImageFolder } from './image-folder.js';
import { IMAGE_FORMAT, type ImageState } from './image-format.js';
import { ImageLoad } from './load.js';
import { NodeImages } from './node-images.js';
import { type ImageNode, NodeMethods } from './node-methods.js';
import { dormantState } from './restored-primary.js';
import { commitFiles, stageImage } from './save.js';
import { removeMark, suspendedAtStop } from './suspension-mark.js';

const POLL_MS = 20;
/** For one call to a node; the longest carries a few MiB over a link that may be held to 1 Mbit/s. */
const CALL_TIMEOUT_MS = 100_000;
const FINISH_TIMEOUT_MS = 5_000;
/** A suspended container that nobody stops restarts, so that the DRVM resumes. */
const STOPPED_WITHIN_MS = 120_000;

const STOPPED: PreviousIncarnation = {
  ending: endingOfSignal(SIGKILL, 'the DRVM was stopped'),
  restarts: false,
};
const FILES_CHANGED = 'the files have changed since it was suspended';
const DISCARDED = 'its saved programs were discarded on request';
const IMAGE_GONE = 'the image was lost with the former primary';

export class Suspension {
  /** Set once this container's processes are in an image. */
  result: SuspendResult | null = null;
  /** Why the image that waits here is not being resumed. */
  refusal: ResumeRefusal | null = null;
  /** Why the image that was here could not be resumed. */
  loss: string | undefined;
  /** The `stops` of the image that this primary has, or is about to commit. */
  atStop: number | null = null;
  readonly #node: NodeImages;
  readonly #closed = new AbortController();
  /** Decided once: a spec that comes later must not run programs in a DRVM that is stopped. */
  readonly #isStorageOnly: boolean;
  /** The image in the folder of the primary, if that is here. */
  #image: ImageFolder | null = null;
  #suspending: Promise<SuspendResult> | null = null;
  /** A resume or a discard, for which requests wait. */
  #busy: Promise<void> | null = null;
  /** Of earlier images. It would delete files of the next one. */
  #removal: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(private readonly parts: ContainerParts) {
    this.#isStorageOnly = parts.options.spec.storageOnly === true;
    this.#node = new NodeImages(parts, (result) => this.#finished(result));
  }

  get isDormant(): boolean {
    return this.#image !== null;
  }

  /** Whether the files in this folder belong to an image that has not been given up; undefined: unknown. */
  covers(folder: string): boolean | undefined {
    const stops = suspendedAtStop(folder);
    return stops === undefined ? undefined : stops !== null && !this.#isGivenUp(stops);
  }

  #isGivenUp(stops: number): boolean {
    return stops < (this.parts.spec.stops ?? 0);
  }

  /** Why the container is not ready. */
  get trouble(): string | null {
    if (this.#image === null || this.#isStorageOnly || this.parts.state !== 'running') return null;
    return this.refusal?.message ?? RESUMING;
  }

  serve(peer: number, rpc: RpcPeer): void {
    this.#node.serve(peer, rpc);
  }

  /** The container stops. A suspension that is in progress fails; an image that waits stays. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#closed.abort(new DrvsError('Cancelled', 'the container was stopped'));
    await Promise.allSettled([this.#suspending, this.#busy]);
    await this.#removal;
    this.#node.abort();
  }

  #nodes(signal: AbortSignal): ImageNode[] {
    const { nodes, spec, options } = this.parts;
    return nodes.up().map(({ index, name }): ImageNode => {
      if (index === spec.index) {
        const call: ImageNode['call'] = (...request) => unlessAborted(this.#node.local(...request), signal);
        return { index, name, call };
      }
      // A later session would be with a container that knows nothing of this attempt.
      const rpc = options.transport.control(index);
      const call: ImageNode['call'] = async (method, params, body) => {
        if (rpc === undefined) throw new DrvsError('ContainerUnreachable', msg`${name} is not responding`);
        const reply = await rpc.call(method, params, { body, signal, timeoutMs: CALL_TIMEOUT_MS });
        return { result: NodeMethods[method].result.parse(reply.result) as never, body: reply.body };
      };
      return { index, name, call };
    });
  }

  /** No node is waited for: one that does not hear this hears the next attempt begin, or the session end. */
  #abortAll(): void {
    this.#node.abort();
    for (const node of this.#nodes(AbortSignal.timeout(CALL_TIMEOUT_MS)))
      node.call('image.abort', {}).catch(() => undefined);
  }

  /** At the primary. */
  suspend({ timeoutMs, unlessIdle }: Params<'system.suspend'>): Promise<SuspendResult> {
    const { parts } = this;
    this.#suspending ??= suspendWithin(
      parts.spec.drvmName,
      timeoutMs,
      this.#closed.signal,
      async (signal) => {
        const beganMs = performance.now();
        // A resume that has not revoked its image yet gives up.
        if (this.#busy !== null && this.#image === null) await unlessAborted(this.#busy, signal);
        if (this.result !== null) return this.result;
        if (this.#image !== null) {
          const { processes, bytes } = this.#image.manifest();
          return this.#finishAll({ processes, bytes, totalMs: 0 });
        }
        if (unlessIdle && parts.seat?.primary.table.live === 0) return { processes: 0, bytes: 0, totalMs: 0 };
        return this.#save(await parts.switchover.source.reserve(signal), signal, beganMs);
      },
    ).finally(() => {
      this.#suspending = null;
    });
    return this.#suspending;
  }

  async #save(lock: FreezeLock, signal: AbortSignal, beganMs: number): Promise<SuspendResult> {
    const { parts } = this;
    const folder = new ImageFolder(parts.record.primaryFolder, parts.options.freeBytes);
    const nodes = this.#nodes(signal);
    let result: SuspendResult;
    try {
      await this.#removal;
      const markReplicas = (): void => {
        this.atStop = parts.spec.stops ?? 0;
      };
      result = await stageImage({ parts, nodes, folder, lock, signal, beganMs, markReplicas });
    } catch (error) {
      this.#abortAll();
      lock.release();
      this.#unmarkReplicas();
      await folder.remove();
      throw error;
    }
    await this.#finishAll(result);
    try {
      folder.commit();
      this.#image = folder;
    } finally {
      lock.end();
    }
    const text = `${parts.spec.drvmName} is suspended with ${result.processes} processes`;
    this.#emit('system.suspended', text, { processes: result.processes, bytes: result.bytes });
    return result;
  }

  #unmarkReplicas(): void {
    const stamp = this.parts.seat?.storage.files.stamp;
    if (this.atStop === null) return;
    this.atStop = null;
    if (stamp) void this.parts.replicas.shipper.replicate(stamp);
  }

  /** A node that does not confirm ends its processes when it finds the primary gone. */
  async #finishAll(result: SuspendResult): Promise<SuspendResult> {
    const nodes = this.#nodes(AbortSignal.timeout(FINISH_TIMEOUT_MS));
    const calls = nodes.map((node) => node.call('image.finish', result));
    this.#finished(result);
    await Promise.allSettled(calls);
    return result;
  }

  #finished(result: SuspendResult): void {
    if (this.result !== null) return;
    this.result = result;
    // No failover and no election follows when the others stop.
    this.parts.state = 'stopping';
    this.parts.coldStart.close();
    this.parts.replicas.stayReplica();
    clearTimeout(this.#timer);
    if (this.#closed.signal.aborted) return;
    const reason = 'it was suspended and then not stopped';
    this.#timer = setTimeout(() => this.parts.restart(reason), STOPPED_WITHIN_MS).unref();
  }

  /** Opens the files of a primary that has no predecessor in this incarnation: dormant, if an image fits them. */
  open(primaryFolder: string): PrimarySeat {
    const { servers } = this.parts;
    const folder = new ImageFolder(primaryFolder);
    const found = this.#examine(primaryFolder, this.parts.record.inspect(primaryFolder)?.version);
    if (found !== null && 'primary' in found) {
      const seat = servers.open(primaryFolder, dormantState(found.primary));
      this.#keep(folder);
      return seat;
    }
    this.#remove(folder);
    // An earlier drain or backup may have left programs of a discarded image to be restarted.
    const restarts = this.#isStorageOnly ? this.parts.spec.discardedAtStop !== undefined && 'later' : true;
    return servers.open(primaryFolder, undefined, found ?? { restarts });
  }

  /** This container has become the primary by a switchover or a failover. An image has come with the files, if they were dormant. */
  taken(seat: PrimarySeat): void {
    if (this.#image !== null) return;
    const { primaryFolder } = this.parts.record;
    const folder = new ImageFolder(primaryFolder);
    const found = this.#examine(primaryFolder, seat.storage.files.stamp?.version);
    if (found !== null && 'primary' in found) this.#keep(folder);
    else this.#remove(folder);
    setImmediate(() => this.resume());
  }

  #keep(folder: ImageFolder): void {
    this.#image = folder;
    this.atStop = folder.manifest().stops;
  }

  left(): void {
    this.#image = null;
    this.atStop = null;
    this.refusal = null;
  }

  /** @returns the image; how its processes have ended, if it is useless; null: there is none */
  #examine(
    primaryFolder: string,
    version: StorageVersion | undefined,
  ): ImageState | PreviousIncarnation | null {
    const { spec, versions } = this.parts;
    const folder = new ImageFolder(primaryFolder);
    try {
      const head = folder.head();
      const stops = suspendedAtStop(primaryFolder) ?? null;
      if (stops !== null && this.#isGivenUp(stops))
        return spec.discardedAtStop === spec.stops ? this.#lose(DISCARDED) : STOPPED;
      if (head === null) return stops === null ? null : this.#lose(IMAGE_GONE);
      if (head.format > IMAGE_FORMAT) {
        throw new DrvsError(
          'StateConflict',
          msg`a later version of DRVS has suspended it (image format ${head.format}): upgrade, or end its programs with \`drvs drvm stop\``,
        );
      }
      const manifest = folder.manifest();
      const fits =
        version !== undefined && manifest.versions.some((each) => compareVersions(each, version) === 0);
      if (!fits || manifest.drvmId !== spec.drvmId || versions.reset !== undefined)
        return this.#lose(FILES_CHANGED);
      return folder.state();
    } catch (error) {
      if (DrvsError.from(error).code !== 'StorageDamaged') throw error;
      return this.#lose((error as Error).message);
    }
  }

  #lose(reason: string): PreviousIncarnation {
    this.loss = reason;
    const { spec, options } = this.parts;
    const text = `${spec.drvmName} starts without its programs: ${reason}`;
    options.emit({ ...this.parts.event('system.resume-failed', null, spec.index, text), isImageLost: true });
    return {
      ending: endingOfSignal(SIGKILL, `${NODE_LOST}: the DRVM could not be resumed: ${reason}`),
      restarts: this.#isStorageOnly ? reason !== RESTORED && 'later' : true,
    };
  }

  #remove(folder: ImageFolder): void {
    folder.revoke();
    removeMark(this.parts.record.primaryFolder);
    const removal = folder
      .remove()
      .catch((error: unknown) => console.error(`${folder.path} cannot be removed:`, error));
    this.#removal = this.#removal.then(() => removal);
  }

  /** The files are about to get this version. */
  willStamp(version: StorageVersion): void {
    this.#image?.allowVersion(version);
  }

  /** Called at the primary before each request. @throws DrvsError when the request needs running programs */
  async admit(method: DrvmMethod): Promise<void> {
    while (this.#busy !== null) await this.#busy;
    if (this.result !== null) throw suspendedError(this.parts.spec.drvmName);
    if (this.#image === null) return;
    if (!discardsImage(method, this.parts.spec.drvmName, this.#isStorageOnly, this.refusal)) return;
    await this.#exclusively(async (lock) => {
      await lock.freeze(this.#closed.signal);
      await this.#discard(RESTORED);
    });
  }

  /** Whether `admit` can have anything to do. */
  get isGuarding(): boolean {
    return this.#busy !== null || this.#image !== null || this.result !== null;
  }

  /** Begins to resume, if an image waits for that. */
  resume(): void {
    if (this.#image === null || this.#isStorageOnly || this.#busy !== null) return;
    if (this.parts.state !== 'running' || this.parts.seat === null) return;
    clearTimeout(this.#timer);
    this.#exclusively((lock) => this.#resume(this.#image!, lock)).catch((error: unknown) => {
      if (this.#closed.signal.aborted || this.result !== null) return;
      if (this.#image === null)
        return this.parts.restart(`the resume failed: ${DrvsError.from(error).message}`);
      this.#refuse(DrvsError.from(error));
      this.#timer = setTimeout(() => this.resume(), RESUME_RETRY_MS).unref();
    });
  }

  #exclusively(work: (lock: FreezeLock) => Promise<void>): Promise<void> {
    const done = this.parts.switchover.source
      .reserve(this.#closed.signal)
      .then((lock) => work(lock).finally(() => lock.release()))
      .finally(() => {
        this.#busy = null;
      });
    this.#busy = done.catch(() => undefined);
    return done;
  }

  async #resume(folder: ImageFolder, lock: FreezeLock): Promise<void> {
    const { parts } = this;
    const { signal } = this.#closed;
    const timeoutMs = this.refusal === null ? AWAIT_NODES_MS : 0;
    await poll(() => parts.nodes.up().length >= parts.nodes.count, {
      timeoutMs,
      intervalMs: POLL_MS,
      signal,
    });
    const beganMs = performance.now();
    await lock.freeze(signal);
    if (this.#isGivenUp(this.atStop!)) return this.#discard(DISCARDED);
    let image: ImageState;
    let load: ImageLoad;
    try {
      image = folder.state();
      load = new ImageLoad(parts, this.#nodes(signal), folder, image);
      await load.load();
      await this.#fence();
      if (lock.disturbed !== null) throw new DrvsError('StateConflict', lock.disturbed);
    } catch (error) {
      this.#abortAll();
      if (DrvsError.from(error).code !== 'StorageDamaged') throw error;
      return this.#discard((error as Error).message);
    }
    this.#revoke();
    const state = await load.restoreEnds();
    const { primary, storage } = parts.servers.reopen(state);
    parts.ipc.primaryChange.becomePrimary(state.places);
    storage.vfs.clearHostDevices();
    installSystemPrograms(storage.vfs);
    const failed = await load.activate();
    for (const report of image.nodes.flatMap(({ exits }) => exits)) primary.exits.ended(report);
    for (const { index } of parts.nodes.all()) {
      if (parts.nodes.isUp(index) && !failed.includes(index)) continue;
      primary.nodeLost(index);
      storage.vfs.nodeLost(index);
    }
    primary.protection.resume();
    this.#announce();
    const processes = state.places.length;
    const totalMs = Math.round(performance.now() - beganMs);
    this.#emit('system.resumed', `${parts.spec.drvmName} has resumed ${processes} processes`, {
      processes,
      totalMs,
    });
  }

  /** Leaves the replicas, which may have copies of the image, behind with an outdated version. */
  async #fence(): Promise<void> {
    const { signal } = this.#closed;
    await unlessAborted(this.parts.replicas.dismiss(), signal);
    await unlessAborted(commitFiles(this.parts), signal);
    if (this.result !== null) throw suspendedError(this.parts.spec.drvmName);
  }

  #revoke(): void {
    this.#remove(this.#image!);
    this.left();
  }

  async #discard(reason: string): Promise<void> {
    await this.#fence();
    this.#revoke();
    this.parts.servers.reopen(undefined, this.#lose(reason));
    this.#announce();
  }

  /** The servers are new, and know of no node's devices. */
  #announce(): void {
    this.parts.publishNodes();
    for (const node of this.#nodes(this.#closed.signal))
      node.call('image.announce', {}).catch(() => undefined);
  }

  #refuse(error: DrvsError): void {
    const refusal = refusalOf(this.parts.spec.drvmName, error);
    if (refusal.code !== this.refusal?.code) this.#emit('system.resume-failed', refusal.message);
    this.refusal = refusal;
  }

  #emit(kind: `system.${'suspended' | 'resumed' | 'resume-failed'}`, text: string, data = {}): void {
    this.parts.options.emit({ ...this.parts.event(kind, null, this.parts.spec.index, text), data });
  }
}
