/** A slice's part in moves and checkpoints. An attempt lasts until it is discarded, or its task is removed from this node. */

import { join } from 'node:path';
import {
  type CheckpointFile,
  DrvsError,
  type RpcContext,
  STATE_FILE,
  type TaskIdentity,
  type TaskProfile,
} from '@drvs/contracts';
import { logFailure } from '../../driver/log-failure.js';
import type { StateFolder } from '../../processes/state-folder.js';
import type { Agent } from '../../supervisor/slice/agent.js';
import type { Peers } from '../../supervisor/slice/peers.js';
import { NO_TIMEOUT } from '../../supervisor/slice/protocol.js';
import type { Slice } from '../../supervisor/slice/slice.js';
import { IMAGE_WINDOW_BYTES, ImageReceiver, type SendChunk, sendImages } from './image-stream.js';
import { callPeer, servePeers } from './peer-methods.js';
import { SliceFreezes } from './slice-freezes.js';
import { StoredCheckpoints } from './stored-checkpoints.js';
import { StreamedCheckpoint } from './streamed-checkpoints.js';

interface Checkpoint {
  readonly id: string;
  folder: string;
  files: CheckpointFile[];
}

interface Attempt extends Checkpoint {
  readonly task: TaskIdentity;
  /** The requests to the agent that are under way. After its restart they are repeated in any order. */
  readonly calls: Set<Promise<unknown>>;
  /** Aborted when it is reverted or discarded. */
  readonly ended: AbortController;
  profile?: TaskProfile;
  /** The rounds of memory that were copied before the pause, oldest first. */
  readonly parents: Checkpoint[];
  /** This copy of the task may run only when the primary says so. */
  isHeld?: boolean;
  isDiscarded?: boolean;
  /** When it was frozen. */
  holdsLocks?: boolean;
  /** In a move, the source keeps the task's file locks until it retires its copy. Other tasks are frozen only before that. */
  isMove?: boolean;
  isRetiring?: boolean;
  /** The host's files of which the target has other versions. */
  wantedFiles?: string[];
  hasHostFiles?: boolean;
  /** The agent's program for streamed-checkpoints.ts. A target has it only if the pages stay in the pool. */
  copier?: string;
  /** The pages are in the pool, and not in this node's memory. */
  usesStoredPages?: boolean;
}

export class SliceMigration {
  readonly #attempts = new Map<string, Attempt>();
  readonly #freezes: SliceFreezes;

  constructor(
    private readonly peers: Peers,
    private readonly agent: Agent,
    private readonly slice: Slice,
  ) {
    this.#freezes = new SliceFreezes(agent, untilAgentResponds);
  }

  serve(): void {
    this.slice.tasks.afterRemoval = async (pid) => {
      for (const attempt of this.#attempts.values())
        if (attempt.task.pid === pid) await this.#discard(attempt);
    };
    this.slice.onJoin = async (staysFrozen, resume) => {
      for (const attempt of this.#attempts.values())
        if (!attempt.isDiscarded) await this.#abandon(attempt, resume.includes(attempt.task.pid));
      await this.#freezes.thawAllBut(staysFrozen);
    };
    this.#serveMoves();
    this.#servePreCopy();
    this.#serveCheckpoints();
    this.#serveFreezes();
  }

  /** The primary that began it cannot finish it. */
  async #abandon(attempt: Attempt, mayResume: boolean): Promise<void> {
    const { tasks } = this.slice;
    const { pid } = attempt.task;
    // Other slices thaw their tasks without waiting for this one to take its locks back.
    const hasFreedLocks =
      attempt.profile !== undefined && this.#freezes.has(pid) && (attempt.isRetiring || !attempt.isMove);
    if (attempt.isHeld && (!mayResume || hasFreedLocks)) return void (await tasks.remove(pid));
    try {
      if (attempt.profile) await this.#revert(attempt);
      else if (attempt.isHeld) await this.#release(attempt);
      await this.#discard(attempt);
      await tasks.listen(pid);
    } catch (error) {
      logFailure(`continuing task ${pid} after an unfinished checkpoint`)(error);
      await tasks.remove(pid);
    }
  }

  #serveFreezes(): void {
    const { peers, agent } = this;
    servePeers(peers, 'slice.freeze', ({ except, uid }) => this.#freezes.freeze(except, { uid }));
    servePeers(peers, 'slice.thaw', ({ except }) => this.#freezes.thaw(except));
    servePeers(peers, 'locks.listPrivate', (params) => agent('locks.listPrivate', params));
    servePeers(peers, 'locks.findSharer', (params) => agent('locks.findSharer', params));
  }

  #serveMoves(): void {
    const { peers, agent } = this;
    servePeers(peers, 'migration.check', (params) => agent('checkpoint.check', params));
    servePeers(peers, 'migration.prepare', async ({ id, task, mayStream }) => {
      const attempt = this.#begin(id, task);
      const { folder, profile, copier } = await this.#track(attempt, () =>
        agent('checkpoint.prepare', { id, task, mayStream, plansStore: !mayStream }),
      );
      Object.assign(attempt, { folder, profile, copier });
      return { ...profile, canFreezeLate: true };
    });
    servePeers(peers, 'migration.reserve', ({ id, task, profile }, _from, { signal }) =>
      this.#reserve(id, task, profile, signal),
    );
    servePeers(peers, 'migration.receive', ({ id, source }) =>
      this.#receive(Object.assign(this.#known(id), { isMove: true }), source),
    );
    servePeers(peers, 'migration.send', ({ id, wantedFiles }, _from, context) =>
      this.#send(Object.assign(this.#known(id), { isMove: true, wantedFiles }), context),
    );
    servePeers(peers, 'migration.retire', ({ id }) => {
      const attempt = this.#known(id);
      if (attempt.isMove && attempt.holdsLocks && !this.#freezes.has(attempt.task.pid))
        throw new DrvsError(
          'MigrationFailed',
          'it holds a file lock that another task could take during the move',
        );
      attempt.isRetiring = true;
      return this.#track(attempt, () => agent('checkpoint.retire', { id }));
    });
    servePeers(peers, 'migration.lock', ({ id }) => {
      const attempt = this.#known(id);
      return this.#track(attempt, () => agent('checkpoint.lock', { id, task: attempt.task }));
    });
    servePeers(peers, 'migration.restore', async ({ id }) => {
      await this.#restore(this.#known(id));
      return {};
    });
    servePeers(peers, 'migration.release', ({ id }) => this.#release(this.#known(id)));
    servePeers(peers, 'migration.progress', ({ id }, _from, { signal }) =>
      agent('checkpoint.progress', { id }, { signal }),
    );
    servePeers(peers, 'migration.revert', ({ id }) => this.#revert(this.#known(id)));
    servePeers(peers, 'migration.discard', async ({ id, withTask }) => {
      const attempt = this.#attempts.get(id);
      if (attempt) await (withTask ? this.slice.tasks.remove(attempt.task.pid) : this.#discard(attempt));
      return {};
    });
  }

  #servePreCopy(): void {
    const { peers, agent } = this;
    servePeers(peers, 'migration.preCopy', async ({ id, source, parent, profile }) => {
      const attempt = this.#known(id);
      const round: Checkpoint = { id: parent, folder: '', files: [] };
      const expectedBytes = attempt.parents.push(round) > 1 ? profile.bytes : undefined;
      // The attempt has reserved the task's memory already.
      const room = { id: parent, profile: { ...profile, memoryBytes: 0, files: [] } };
      round.folder = (await this.#track(attempt, () => agent('checkpoint.reserve', room))).folder;
      const { bytes } = await this.#fetch(attempt, round, source, expectedBytes);
      const dirty = await callPeer(peers, source, 'migration.measureDirty', { id });
      return { bytes, dirtyBytes: dirty.bytes };
    });
    servePeers(peers, 'migration.measureDirty', ({ id }) =>
      agent('checkpoint.measureDirty', { task: this.#known(id).task }),
    );
    servePeers(peers, 'migration.sendMemory', async ({ id, parent, expectedBytes }, _from, context) => {
      const attempt = this.#known(id);
      const params = { id: parent, task: attempt.task, parent: attempt.parents.at(-1)?.id };
      attempt.parents.push({ id: parent, folder: '', files: [] });
      const { folder } = await this.#track(attempt, () =>
        agent('checkpoint.prepare', {
          ...params,
          mayStream: attempt.profile?.isStreamed,
          expectedBytes,
        }),
      );
      const dump = this.#track(attempt, async () => (await agent('checkpoint.preDump', params)).files);
      return sendImages(folder, dump, chunksOf(attempt, context));
    });
  }

  #serveCheckpoints(): void {
    const { peers } = this;
    servePeers(peers, 'checkpoint.save', async ({ id }) => {
      await this.#dumpForPool(this.#known(id), true);
      return {};
    });
    servePeers(peers, 'checkpoint.freeze', async ({ id }) => {
      const attempt = this.#known(id);
      await this.#dumpForPool(attempt, false);
      return {
        bytes: attempt.files.reduce((sum, file) => sum + file.bytes, 0),
        holdsLocks: attempt.holdsLocks,
      };
    });
    servePeers(peers, 'checkpoint.store', async ({ id }) => {
      const attempt = this.#known(id);
      const { folder, profile, files, hasHostFiles } = attempt;
      const bytes = files.reduce((sum, file) => sum + file.bytes, 0);
      // Nothing waits for a resumed task, so no room is allocated ahead.
      const index = {
        files,
        profile: { ...profile!, bytes, largeProcessBytes: [], canCopyFiles: hasHostFiles },
      };
      if (attempt.usesStoredPages) await this.#streamed(attempt).commit(index);
      else await this.#stored.store(id, folder, index);
      await this.#streamed(attempt).verify(files);
      return {};
    });
    servePeers(peers, 'checkpoint.reserve', async ({ id, task, stored }, _from, { signal }) => {
      const { profile, files } = await this.#stored.index(stored);
      await this.#reserve(id, task, profile, signal, stateBytesIn(files));
      const attempt = Object.assign(this.#known(id), { files });
      if (attempt.copier) await this.#useStoredPages(attempt, stored);
      return {};
    });
    servePeers(peers, 'checkpoint.load', async ({ id, stored, ...options }) => {
      const attempt = this.#known(id);
      await this.#load(attempt, stored);
      return { warning: (await this.#restore(attempt, options)).warning };
    });
  }

  async #dumpForPool(attempt: Attempt, keepsRunning: boolean): Promise<void> {
    const { id } = attempt;
    const { bytes, memoryBytes } = attempt.profile!;
    const plan = () => this.agent('checkpoint.planStore', { id, bytes, keepsRunning });
    const dump = () => this.#dump(attempt, keepsRunning, !keepsRunning);
    const { isStreamed } = await this.#track(attempt, plan);
    attempt.files = await (isStreamed ? this.#streamed(attempt).write(memoryBytes, dump) : dump());
    if (isStreamed) await this.#useStoredPages(attempt, id);
  }

  async #useStoredPages(attempt: Attempt, stored: string): Promise<void> {
    const { id, files } = attempt;
    await this.#track(attempt, () => this.agent('checkpoint.useStoredPages', { id, stored, files }));
    attempt.usesStoredPages = true;
  }

  async #load(attempt: Attempt, stored: string): Promise<void> {
    const { files, folder, usesStoredPages } = attempt;
    for (const file of files)
      if (!usesStoredPages || file.name === STATE_FILE) await this.#allocate(attempt, file);
    if (usesStoredPages) await this.#streamed(attempt, stored).loadState(files);
    else await this.#stored.load(stored, folder);
  }

  get #stateFolder(): StateFolder {
    const { layout, files } = this.slice;
    return { path: join(layout.poolFolder, 'state'), guard: (work) => files.guard(work) };
  }

  get #stored(): StoredCheckpoints {
    return new StoredCheckpoints(this.#stateFolder, this.slice.files.shell);
  }

  #streamed({ id, copier, folder }: Attempt, stored = id): StreamedCheckpoint {
    return new StreamedCheckpoint(this.#stateFolder, this.slice.files.shell, stored, {
      copier: copier!,
      folder,
    });
  }

  #begin(id: string, task: TaskIdentity): Attempt {
    if (!this.slice.tasks.has(task.pid)) throw new DrvsError('NotFound', 'it is no longer on its node');
    const attempt = {
      id,
      task,
      calls: new Set<Promise<unknown>>(),
      ended: new AbortController(),
      parents: [],
      folder: '',
      files: [],
    };
    this.#attempts.set(id, attempt);
    return attempt;
  }

  #known(id: string): Attempt {
    const attempt = this.#attempts.get(id);
    if (attempt === undefined) throw new DrvsError('NotFound', 'it was removed from the node');
    return attempt;
  }

  async #track<T>({ calls, ended }: Attempt, request: () => Promise<T>): Promise<T> {
    ended.signal.throwIfAborted();
    const call = request();
    calls.add(call);
    return call.finally(() => calls.delete(call));
  }

  async #reserve(
    id: string,
    task: TaskIdentity,
    profile: TaskProfile,
    signal: AbortSignal,
    stateBytes?: number,
  ): Promise<Record<string, never>> {
    // From here on the task is listed, so the next join removes it.
    await this.slice.tasks.add(task);
    if (signal.aborted) await this.slice.tasks.remove(task.pid);
    const attempt = this.#begin(id, task);
    attempt.isHeld = true;
    const { folder, copier, wantedFiles } = await this.#track(attempt, () =>
      this.agent('checkpoint.reserve', { id, profile, stateBytes }),
    );
    Object.assign(attempt, { folder, copier, wantedFiles });
    return {};
  }

  async #dump(attempt: Attempt, keepsRunning: boolean, keepsLocks = false): Promise<CheckpointFile[]> {
    const { id, task } = attempt;
    attempt.ended.signal.throwIfAborted();
    attempt.isHeld = !keepsRunning;
    const params = {
      id,
      task,
      keepsRunning,
      keepsLocks,
      wantedFiles: attempt.wantedFiles,
      parent: attempt.parents.at(-1)?.id,
      ...(attempt.isMove && { defersLocks: true, keepsIdentity: true, areOthersFrozen: true }),
    };
    const { files, holdsLocks, hasHostFiles } = await this.#track(attempt, () =>
      this.agent('checkpoint.dump', params),
    );
    Object.assign(attempt, { holdsLocks, hasHostFiles });
    return files;
  }

  #send(attempt: Attempt, context: RpcContext): Promise<CheckpointFile[]> {
    return sendImages(attempt.folder, this.#dump(attempt, false), chunksOf(attempt, context));
  }

  async #receive(attempt: Attempt, source: number): Promise<{ bytes: number; awaitsLocks?: boolean }> {
    const { id, task } = attempt;
    // If this fails, the restore prepares the bundle.
    const preparing = this.#track(attempt, () => this.agent('checkpoint.prepareBundle', { id, task })).catch(
      logFailure(`preparing the container of task ${task.pid}`),
    );
    const received = await this.#fetch(attempt, attempt, source);
    await preparing;
    return { ...received, ...(await this.#restore(attempt)) };
  }

  /** @param checkpoint the attempt's own, or one of its parents */
  async #fetch(
    attempt: Attempt,
    checkpoint: Checkpoint,
    source: number,
    expectedBytes?: number,
  ): Promise<{ bytes: number }> {
    const { peers } = this;
    const { id, ended, wantedFiles } = attempt;
    using receiver = new ImageReceiver(checkpoint.folder, (file) =>
      this.#allocate(attempt, file, checkpoint.id),
    );
    const onChunk = async (header: unknown, body: Uint8Array): Promise<void> => {
      await receiver.write(header, body);
      peers.giveBack(source, body);
    };
    const options = { ...NO_TIMEOUT, signal: ended.signal, onChunk };
    checkpoint.files = await (checkpoint === attempt
      ? callPeer(
          peers,
          source,
          'migration.send',
          { id, wantedFiles, defersLocks: true, keepsIdentity: true, acceptsGmac: true },
          options,
        )
      : callPeer(
          peers,
          source,
          'migration.sendMemory',
          { id, parent: checkpoint.id, expectedBytes, acceptsGmac: true },
          options,
        ));
    await receiver.finish(checkpoint.files);
    return { bytes: checkpoint.files.reduce((sum, { bytes }) => sum + bytes, 0) };
  }

  async #allocate(attempt: Attempt, file: CheckpointFile, id = attempt.id): Promise<number> {
    return (await this.#track(attempt, () => this.agent('checkpoint.allocate', { id, ...file }))).bytes;
  }

  #restore(
    attempt: Attempt,
    options: { isLate?: boolean; unchangedSinceMs?: number } = {},
  ): Promise<{ awaitsLocks?: boolean; warning?: string }> {
    const { task, parents, isMove: defersLocks } = attempt;
    const ancestors = parents.map(stateOf);
    const parent = ancestors.pop();
    const params = { ...stateOf(attempt), task, parent, ancestors, defersLocks, ...options };
    return this.#track(attempt, () => this.agent('checkpoint.restore', params));
  }

  async #release(attempt: Attempt): Promise<Record<string, never>> {
    const { id, task } = attempt;
    await this.#track(attempt, () =>
      this.#persist(attempt, () => this.agent('checkpoint.release', { id, task })),
    );
    attempt.isHeld = false;
    return {};
  }

  /** The target's request for the dump may still be on its way, and must not end the task afterwards. */
  async #revert(attempt: Attempt): Promise<{ isRestored: boolean }> {
    const { id, task } = attempt;
    attempt.ended.abort(new DrvsError('Cancelled', 'the move was rolled back'));
    if (attempt.calls.size > 0)
      await this.#persist(attempt, () => this.agent('checkpoint.abortDump', { id }));
    await Promise.allSettled(attempt.calls);
    const result = await this.#persist(attempt, () => this.agent('checkpoint.revert', { id, task }));
    attempt.isHeld = false;
    return result;
  }

  /** For a request whose failure loses the task: it waits for the agent however long that is away. */
  #persist<T>({ id }: Attempt, request: () => Promise<T>): Promise<T> {
    return untilAgentResponds(() => {
      this.#known(id);
      return request();
    });
  }

  /** The first request interrupts a restore; the second removes what a repeated request has created. */
  async #discard(attempt: Attempt): Promise<void> {
    const { id, calls, ended } = attempt;
    attempt.isDiscarded = true;
    ended.abort(new DrvsError('Cancelled', 'it was removed from the node'));
    const pending = [...calls];
    const discard = async (): Promise<void> => {
      for (const each of [attempt, ...attempt.parents])
        await this.agent('checkpoint.discard', { id: each.id });
    };
    await discard();
    await Promise.allSettled(pending);
    if (pending.length > 0) await discard();
    this.#attempts.delete(id);
  }
}

const stateBytesIn = (files: readonly CheckpointFile[]): number =>
  files.find(({ name }) => name === STATE_FILE)?.bytes ?? 0;

const stateOf = ({ id, files }: Checkpoint): { id: string; stateBytes: number } => ({
  id,
  stateBytes: stateBytesIn(files),
});

const chunksOf =
  ({ ended }: Attempt, context: RpcContext): SendChunk =>
  (header, body) => {
    ended.signal.throwIfAborted();
    return context.chunk(header, body, IMAGE_WINDOW_BYTES);
  };

async function untilAgentResponds<T>(request: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (DrvsError.from(error).code !== 'NodeUnreachable') throw error;
    }
  }
}
