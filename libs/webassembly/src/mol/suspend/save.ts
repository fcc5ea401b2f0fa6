/**
 * Writes an image at one consistent cut, at the primary.
 *
 *     prepare      nodes fork through PM only, so that its table has every process
 *     freeze       requests wait; the servers pause and give back the calls that wait (as for a switchover)
 *     freeze       all processes stop
 *     capture      repeated, with a barrier, until no frame was in flight
 *     read         memories and programs go to the primary's disk
 *     checkpoint   the files are durable under the version that the image names; the replicas are marked
 *     finish       no node lets a process run again
 *     commit       the manifest appears
 *
 * After a failure before `finish` everything continues. The commit comes last, so an image never exists beside running programs.
 */
import { crc32 } from 'node:zlib';
import {
  compareVersions,
  DrvsError,
  msg,
  type StorageVersion,
  type SuspendResult,
  UNVERSIONED,
} from '@drvs/contracts';
import { OK } from '@drvs/drvmm-core';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { LOADER_VERSION } from '../../loader/meta.js';
import type { ContainerParts } from '../container/parts.js';
import type { PrimaryState } from '../primary/primary-state.js';
import type { FreezeLock } from '../switchover/source.js';
import type { ImageFolder } from './image-folder.js';
import { type ImageState, SavedNode } from './image-format.js';
import { allFinished, type ImageNode } from './node-methods.js';
import { usesHostDevice } from './restored-primary.js';

const MAX_READS_IN_FLIGHT = 4;
const MAX_CAPTURES = 50;

export interface SaveJob {
  readonly parts: ContainerParts;
  readonly nodes: readonly ImageNode[];
  readonly folder: ImageFolder;
  readonly lock: FreezeLock;
  readonly signal: AbortSignal;
  readonly beganMs: number;
  /** The next version of the files is to mark the replicas as suspended. */
  markReplicas(): void;
}

/** Everything up to `finish`. @throws DrvsError, and then the caller lets all continue */
export async function stageImage(job: SaveJob): Promise<SuspendResult> {
  const { parts, nodes, folder, lock, signal } = job;
  const { primary } = parts.seat!;
  await allFinished(nodes.map((node) => node.call('image.prepare', {})));
  await lock.freeze(signal);
  refuseHostDevices(primary.pack());
  await allFinished(nodes.map((node) => node.call('image.freeze', {})));
  await unlessAborted(parts.replicas.shipper.settled(), signal);
  await captureWhenQuiet(nodes);
  const state = primary.pack();
  await folder.begin();
  const saved = await allFinished(nodes.map((node) => saveNode(node, folder, signal)));
  requireAll(state, saved);
  const programs = await savePrograms(job, state);
  job.markReplicas();
  const version = await unlessAborted(commitFiles(parts), signal);
  const { drvmId, stops = 0 } = parts.spec;
  const { processes, bytes } = await folder.stage(
    { loaderVersion: LOADER_VERSION, primary: state, nodes: saved, programs },
    { drvmId, stops, versions: [version] },
  );
  signal.throwIfAborted();
  if (lock.disturbed !== null) throw new DrvsError('StateConflict', lock.disturbed);
  return { processes, bytes, totalMs: performance.now() - job.beganMs };
}

/** Makes all files durable under a new version. */
export async function commitFiles({ seat, versions }: ContainerParts): Promise<StorageVersion> {
  const { storage } = seat!;
  storage.flush();
  const before = versions.committed ?? UNVERSIONED;
  const status = await new Promise<number>((resolve) => storage.files.syncLater(null, false, resolve));
  if (status === OK) await versions.checkpoint();
  const { version } = storage.files.stamp!;
  if (status === OK && compareVersions(versions.committed ?? UNVERSIONED, before) > 0) return version;
  throw new DrvsError('InsufficientResources', 'the files of the DRVM cannot be written to disk', {
    hint: 'Free disk space on the DRVM’s nodes, then try again.',
  });
}

function refuseHostDevices({ vfs, table }: PrimaryState): void {
  const user = vfs.processes.find(({ descriptors }) =>
    descriptors.some(([, place]) => usesHostDevice(vfs.files[place]!)),
  );
  if (user === undefined) return;
  const entry = table.entries.find(({ endpoint, ending }) => endpoint === user.endpoint && ending === null);
  throw new DrvsError(
    'StateConflict',
    msg`process ${entry?.pid} (${entry?.command}) has a device or folder of a host open`,
    { hint: 'End that process, or stop the DRVM instead.' },
  );
}

/** Between two captures with only the barrier's own frames, nothing was in flight. */
async function captureWhenQuiet(nodes: readonly ImageNode[]): Promise<void> {
  let before: number | null = null;
  for (let round = 0; round < MAX_CAPTURES; round++) {
    await allFinished(nodes.map((node) => node.call('image.barrier', {})));
    const counts = await allFinished(nodes.map((node) => node.call('image.capture', {})));
    const sent = counts.reduce((sum, { result }) => sum + result.framesSent, 0);
    // A question and a response for each link and direction.
    const ofBarrier = counts.reduce((sum, { result }) => sum + 2 * result.peers, 0);
    if (before !== null && sent - before === ofBarrier) return;
    before = sent;
  }
  throw new DrvsError('OperationUnderWay', 'the traffic between its nodes did not pause', {
    hint: 'Try again when hosts outside the DRVM send it less.',
  });
}

async function saveNode(node: ImageNode, folder: ImageFolder, signal: AbortSignal): Promise<SavedNode> {
  await folder.write(`memory.${node.index}`, memoryOf(node, signal));
  const { body } = await node.call('image.describe', {});
  return SavedNode.parse(JSON.parse(Buffer.from(body).toString('utf8')));
}

async function* memoryOf(node: ImageNode, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const read = () => {
    const call = node.call('image.read', {});
    // Awaited in turn.
    call.catch(() => undefined);
    return call;
  };
  const reads = Array.from({ length: MAX_READS_IN_FLIGHT }, read);
  for (;;) {
    signal.throwIfAborted();
    const { body } = await reads.shift()!;
    if (body.length === 0) return;
    reads.push(read());
    yield body;
  }
}

/** The table and the nodes must agree on who lives, and where. */
function requireAll({ table }: PrimaryState, nodes: readonly SavedNode[]): void {
  const saved = new Set(nodes.flatMap(({ processes }) => processes.map(({ endpoint }) => endpoint)));
  const exited = new Set(nodes.flatMap(({ exits }) => exits.map(({ endpoint }) => endpoint)));
  const alive = table.entries.filter(({ ending }) => ending === null);
  const missing = alive.find(({ endpoint }) => !saved.delete(endpoint) && !exited.has(endpoint));
  if (missing === undefined && saved.size === 0) return;
  const which = missing === undefined ? 'a process' : msg`process ${missing.pid}`;
  throw new DrvsError('OperationUnderWay', msg`${which} was starting, ending or being recovered`, {
    hint: 'Try again.',
  });
}

async function savePrograms(job: SaveJob, { table }: PrimaryState): Promise<ImageState['programs']> {
  const hashes = table.entries.flatMap(({ ending, programHash }) => (ending === null ? [programHash] : []));
  const programs: ImageState['programs'] = [];
  for (const hash of new Set(hashes)) {
    const bytes = await job.parts.programs.instrumented(hash, null);
    await job.folder.write(`program.${hash}`, [bytes]);
    programs.push({ hash, crc: crc32(bytes) });
  }
  return programs;
}
