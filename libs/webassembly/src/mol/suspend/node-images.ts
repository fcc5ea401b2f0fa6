/** A container's side of node-methods.ts: freezes and saves its processes, and takes them in again. */
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { DrvsError, msg, type RpcPeer, type SuspendResult, withBody } from '@drvs/contracts';
import type { Endpoint } from '@drvs/drvmm-core';
import { unpackRecord } from '../../wasm/kernel/image.js';
import { PART_BYTES } from '../../wasm/kernel/machine-state.js';
import { MAX_LIVE_MACHINES } from '../../wasm/kernel/scheduler.js';
import type { ContainerParts } from '../container/parts.js';
import { damagedImage, PART_HEADER_BYTES, type SavedNode } from './image-format.js';
import {
  type ImageNode,
  type NodeMethod,
  NodeMethods,
  type NodeParams,
  type NodeResult,
} from './node-methods.js';

const CHUNK_BYTES = 4 * PART_BYTES;
const POLL_MS = 2;
/** A process may have to finish a copy first. */
const FREEZE_TRIES = 500;
const NO_BYTES = new Uint8Array(0);

type Handlers = {
  [M in NodeMethod]: (
    params: NodeParams<M>,
    body: Uint8Array,
  ) => NodeResult<M> | Uint8Array | Promise<NodeResult<M> | undefined> | undefined;
};

interface Saving {
  readonly frozen: Set<Endpoint>;
  readonly saved: SavedNode;
  chunks: Iterator<Uint8Array> | null;
}

export class NodeImages {
  #saving: Saving | null = null;
  /** With the primary that asked last. What it began is undone when the session ends. */
  #session: RpcPeer | null = null;
  readonly #arrivals = new Set<number>();

  constructor(
    private readonly parts: ContainerParts,
    private readonly onFinished: (result: SuspendResult) => void,
  ) {}

  serve(peer: number, rpc: RpcPeer): void {
    for (const method of Object.keys(NodeMethods) as NodeMethod[]) {
      const handle = method === 'image.part' ? 'handleAtOnce' : 'handle';
      rpc[handle](method, (params, { body }) => {
        if (peer !== this.parts.primaryIndex)
          throw new DrvsError('StateConflict', msg`container ${peer} is not known here as the primary`);
        this.#session = rpc;
        const response = this.#perform(method, NodeMethods[method].params.parse(params), body);
        if (response instanceof Uint8Array) return withBody({}, response);
        return Promise.resolve(response).then((result) => result ?? {});
      });
    }
    rpc.onClosed(() => {
      if (rpc === this.#session) this.abort();
    });
  }

  /** For the primary itself. */
  readonly local: ImageNode['call'] = async (method, params, body = NO_BYTES) => {
    this.#session = null;
    const response = await this.#perform(method, params, body);
    if (response instanceof Uint8Array) return { result: {} as never, body: response };
    return { result: (response ?? {}) as never, body: NO_BYTES };
  };

  #perform(method: NodeMethod, params: unknown, body: Uint8Array): unknown {
    if (this.parts.state !== 'running') {
      const name = this.parts.nodes.nameOf(this.parts.spec.index);
      throw new DrvsError('StateConflict', msg`the container on ${name} is ${this.parts.state}`);
    }
    return this.#handlers[method](params as never, body);
  }

  readonly #handlers: Handlers = {
    'image.prepare': () => this.#prepare(),
    'image.freeze': () => this.#freeze(this.#current),
    'image.barrier': () => new Promise((resolve) => this.parts.ipc.primaryChange.barrier(() => resolve({}))),
    'image.capture': () => {
      const { inet, reports, exits, ipc, peers } = this.parts;
      Object.assign(this.#current.saved, {
        ends: inet.saveEnds(),
        exits: [...reports.pending, ...exits.held],
      });
      return { framesSent: ipc.counters.framesSent, peers: peers.incarnations.size };
    },
    'image.read': () => {
      const saving = this.#current;
      saving.chunks ??= this.#chunks(saving);
      return saving.chunks.next().value ?? NO_BYTES;
    },
    'image.describe': () => Buffer.from(JSON.stringify(this.#current.saved)),
    'image.finish': (result) => {
      this.#saving = null;
      this.onFinished(result);
    },
    'image.abort': () => void this.abort(),
    'image.expect': ({ id }, body) => {
      const { kernel } = this.parts;
      const { record } = unpackRecord(body);
      if (kernel.modules.get(record.programHash) === undefined) return { hasProgram: false };
      if (this.#arrivals.size >= MAX_LIVE_MACHINES)
        throw new DrvsError(
          'InsufficientResources',
          msg`a node resumes at most ${MAX_LIVE_MACHINES} processes`,
        );
      kernel.expect(
        id,
        { ...record, endpoint: record.endpoint as Endpoint },
        { hasBegun: record.isSuspended },
      );
      this.#arrivals.add(id);
      return { hasProgram: true };
    },
    'image.part': ({ id }, body) => void this.#verifying(id, () => this.parts.kernel.addPart(id, body)),
    'image.install': ({ id, checksum }, body) =>
      void this.#verifying(id, () => {
        this.parts.kernel.arrive(id, body);
        this.parts.kernel.install(id, checksum);
      }),
    'image.adopt': ({ peer, isReset }, body) => void this.parts.inet.restoreEnd(body, peer, isReset),
    'image.announce': () => void this.parts.announce(),
    'image.activate': ({ processes }) => {
      for (const [id, endpoint, epoch] of processes) {
        this.parts.kernel.activate(id, endpoint as Endpoint, epoch);
        this.#arrivals.delete(id);
      }
    },
  };

  abort(): void {
    const { kernel, forks } = this.parts;
    for (const endpoint of this.#saving?.frozen ?? []) kernel.thaw(endpoint);
    this.#saving = null;
    forks.isPaused = false;
    for (const id of this.#arrivals) kernel.callOff(id);
    this.#arrivals.clear();
  }

  get #current(): Saving {
    if (this.#saving === null) throw new DrvsError('Cancelled', 'the suspension was cancelled');
    return this.#saving;
  }

  async #prepare(): Promise<undefined> {
    const { forks, spec } = this.parts;
    this.abort();
    const saved = { index: spec.index, processes: [], ends: [], exits: [] };
    const saving: Saving = { frozen: new Set(), saved, chunks: null };
    this.#saving = saving;
    forks.isPaused = true;
    while (forks.hasPendingBirths && this.#saving === saving) await sleep(POLL_MS);
  }

  async #freeze(saving: Saving): Promise<undefined> {
    const { kernel, nodes, spec } = this.parts;
    if (kernel.size > MAX_LIVE_MACHINES) {
      throw new DrvsError(
        'StateConflict',
        msg`${nodes.nameOf(spec.index)} has ${kernel.size} processes, and at most ${MAX_LIVE_MACHINES} can be saved on each node`,
        { hint: 'End some of them, or stop the DRVM instead.' },
      );
    }
    // A copy ends only while its other side runs, so nobody is frozen before all can be.
    for (let attempt = 1; ; attempt++) {
      try {
        for (const { endpoint } of kernel.counters()) {
          if (!kernel.isAlive(endpoint as Endpoint)) continue;
          kernel.freeze(endpoint as Endpoint);
          saving.frozen.add(endpoint as Endpoint);
        }
        break;
      } catch (error) {
        for (const endpoint of saving.frozen) kernel.thaw(endpoint);
        saving.frozen.clear();
        if (attempt === FREEZE_TRIES || DrvsError.from(error).code !== 'StateConflict') throw error;
      }
      await sleep(POLL_MS);
      if (this.#saving !== saving) return;
    }
    await Promise.all([...saving.frozen].map((endpoint) => kernel.atRest(endpoint)));
  }

  *#chunks({ frozen, saved }: Saving): Generator<Uint8Array> {
    const { kernel } = this.parts;
    const newChunk = () => Buffer.allocUnsafeSlow(CHUNK_BYTES + 2 * PART_BYTES);
    let chunk = newChunk();
    let filled = 0;
    let offset = 0;
    for (const endpoint of frozen) {
      // It has reached its exit on a vCPU.
      if (!kernel.isAlive(endpoint)) continue;
      const { record, parts } = kernel.depart(endpoint);
      const process = { endpoint, record: Buffer.from(record).toString('base64'), offset, bytes: 0, crc: 0 };
      for (const part of parts) {
        if (part.length === 0) continue;
        chunk.writeUInt32LE(part.length, filled);
        chunk.set(part, filled + PART_HEADER_BYTES);
        filled += PART_HEADER_BYTES + part.length;
        process.bytes += PART_HEADER_BYTES + part.length;
        process.crc = crc32(part, process.crc);
        if (filled < CHUNK_BYTES) continue;
        yield chunk.subarray(0, filled);
        chunk = newChunk();
        filled = 0;
      }
      offset += process.bytes;
      saved.processes.push(process);
    }
    if (filled > 0) yield chunk.subarray(0, filled);
  }

  /** The kernel reports a bad part or checksum as a failed migration. */
  #verifying(id: number, work: () => void): void {
    if (!this.#arrivals.has(id) || !this.parts.kernel.isArriving(id))
      throw new DrvsError('Cancelled', 'the resume was interrupted');
    try {
      work();
    } catch (error) {
      const isDamage = DrvsError.from(error).code === 'MigrationFailed';
      throw isDamage ? damagedImage('the checksum of a process differs') : error;
    }
  }
}
