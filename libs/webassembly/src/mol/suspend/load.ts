/** Brings the processes of an image to the nodes, where they wait until the caller activates them. Nothing is changed on disk. */
import { randomInt } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { DrvsError, msg } from '@drvs/contracts';
import { restoredState, type SavedCalls, savedCallsOf } from '@drvs/drvmm-core';
import { keyOf } from '../../abi/inet-protocol.js';
import { LOADER_VERSION } from '../../loader/meta.js';
import { type PackedRecord, packRecord, unpackRecord } from '../../wasm/kernel/image.js';
import type { ContainerParts } from '../container/parts.js';
import type { PrimaryState } from '../primary/primary-state.js';
import { type ImageFolder, partsOf } from './image-folder.js';
import type { ImageState, SavedNode, SavedProcess } from './image-format.js';
import { allFinished, type ImageNode } from './node-methods.js';
import { resumedState } from './restored-primary.js';

const MAX_PARTS_IN_FLIGHT = 6;
const PROGRAM_TIMEOUT_MS = 120_000;

interface Arrival {
  readonly id: number;
  readonly saved: SavedProcess;
  readonly packed: PackedRecord;
  readonly calls: SavedCalls;
  readonly from: number;
  node?: ImageNode;
}

export class ImageLoad {
  readonly #arrivals = new Map<number, Arrival>();

  /** @param nodes those that respond, the primary among them */
  constructor(
    private readonly parts: ContainerParts,
    private readonly nodes: readonly ImageNode[],
    private readonly folder: ImageFolder,
    private readonly image: ImageState,
  ) {}

  /** @throws DrvsError StorageDamaged when the image is useless; with any other code, another attempt may succeed */
  async load(): Promise<void> {
    const { image, folder, parts } = this;
    if (image.loaderVersion !== LOADER_VERSION) {
      throw new DrvsError(
        'StateConflict',
        msg`its programs were saved by ${image.loaderVersion}, and this version has ${LOADER_VERSION}`,
        { hint: 'Resume it with the version of DRVS that suspended it.' },
      );
    }
    for (const program of image.programs)
      await parts.programs.keep(program.hash, await folder.program(program));
    // Negative, so that no migration has the same.
    let id = -randomInt(2 ** 47);
    for (const { index: from, processes } of image.nodes) {
      for (const saved of processes) {
        const packed = unpackRecord(Buffer.from(saved.record, 'base64'));
        this.#arrivals.set(saved.endpoint, {
          id: --id,
          saved,
          packed,
          calls: savedCallsOf(packed.ipc),
          from,
        });
      }
    }
    await this.#place();
    await allFinished(image.nodes.map((node) => this.#send(node)));
  }

  /** Each returns to its node if that has room. The rest, the largest first, go where most memory is free. */
  async #place(): Promise<void> {
    const bySize = [...this.#arrivals.values()].sort(
      (a, b) => b.packed.record.memoryPages - a.packed.record.memoryPages,
    );
    await allFinished(
      this.nodes.map(async (node) => {
        for (const arrival of bySize) if (arrival.from === node.index) await this.#offer(arrival, node);
      }),
    );
    for (const arrival of bySize.filter(({ node }) => node === undefined)) {
      let refusal: DrvsError | null = null;
      for (const node of await this.#byFreeMemory()) {
        const refused = await this.#offer(arrival, node);
        refusal ??= refused;
        if (refused === null) break;
      }
      if (arrival.node !== undefined) continue;
      const { pid, args } = arrival.packed.record;
      throw new DrvsError(
        'InsufficientResources',
        msg`no node has room for process ${pid} (${args[0]}): ${refusal?.texts.message}`,
        { hint: 'Give the DRVM more memory with `drvs drvm resize`.' },
      );
    }
  }

  async #byFreeMemory(): Promise<ImageNode[]> {
    const { nodes } = this.parts;
    const rated = await Promise.all(
      this.nodes.map(async (node) => {
        const counters = await nodes.at(node.index).systask('systask.counters', { isRunningOnly: true });
        const isOpen = Number(nodes.isOpen(node.index));
        return { node, isOpen, freeBytes: counters.memoryLimitBytes - counters.memoryBytes };
      }),
    );
    return rated.sort((a, b) => b.isOpen - a.isOpen || b.freeBytes - a.freeBytes).map(({ node }) => node);
  }

  /** @returns why the node has no room for it; null: it has taken it */
  async #offer(arrival: Arrival, node: ImageNode): Promise<DrvsError | null> {
    const { nodes, programs } = this.parts;
    const { programHash: hash } = arrival.packed.record;
    const record = Buffer.from(arrival.saved.record, 'base64');
    const expect = async () =>
      (await node.call('image.expect', { id: arrival.id }, record)).result.hasProgram;
    try {
      if (!(await expect())) {
        const body = await programs.instrumented(hash, null);
        await nodes
          .at(node.index)
          .systask('systask.program', { hash }, { body, timeoutMs: PROGRAM_TIMEOUT_MS });
        if (!(await expect())) return new DrvsError('InsufficientResources', 'its program does not fit');
      }
    } catch (error) {
      const refusal = DrvsError.from(error);
      if (['InsufficientResources', 'ProgramTooLarge'].includes(refusal.code)) return refusal;
      throw error;
    }
    arrival.node = node;
    return null;
  }

  async #send({ index, processes }: SavedNode): Promise<void> {
    await using file = await this.folder.openMemory(index);
    const inFlight: Promise<unknown>[] = [];
    const post = async (call: Promise<unknown>): Promise<void> => {
      // Awaited in turn.
      call.catch(() => undefined);
      if (inFlight.push(call) > MAX_PARTS_IN_FLIGHT) await inFlight.shift();
    };
    for (const saved of processes) {
      const { id, packed, calls, node } = this.#arrivals.get(saved.endpoint)!;
      for await (const part of partsOf(file, saved)) await post(node!.call('image.part', { id }, part));
      const partner = calls.request && this.#arrivals.get(calls.request.target);
      const isTaken = !!partner && partner.calls.owed.get(saved.endpoint) === calls.request!.sequence;
      const ipc = restoredState(packed.ipc, node!.index, isTaken ? partner.node!.index : null);
      const record = packRecord({ ...packed, ipc });
      await post(node!.call('image.install', { id, checksum: crc32(record, saved.crc) }, record));
    }
    await Promise.all(inFlight);
  }

  /** Puts the ends of connections back. @returns the state for the servers */
  async restoreEnds(): Promise<PrimaryState> {
    const { image, nodes, parts } = this;
    const primary = nodes.find(({ index }) => index === parts.spec.index)!;
    const ends = image.nodes.flatMap(({ index, ends: saved }) => {
      const node = nodes.find((each) => each.index === index) ?? primary;
      return saved.map((end) => ({ ...end, node }));
    });
    const dialled = (image.primary.vfs.sockets?.open ?? []).flatMap(({ end }) =>
      end?.isDialled ? [end] : [],
    );
    const external = new Set(
      [...dialled, ...ends.filter(({ packed }) => packed === null)].map(({ connection }) => connection),
    );
    const kept = ends.filter(({ packed }) => packed !== null);
    const places = new Map(kept.map(({ connection, side, node }) => [keyOf(connection, side), node.index]));
    const ofEnd = (connection: number, side: number) => places.get(keyOf(connection, side));
    for (const { connection, side, packed, node } of kept) {
      const params = { peer: ofEnd(connection, 1 - side) ?? null, isReset: external.has(connection) };
      // A node that is lost now loses its ends and processes, as it would a moment later.
      await node.call('image.adopt', params, Buffer.from(packed!, 'base64')).catch(console.error);
    }
    const processes = new Map(
      [...this.#arrivals].map(([endpoint, { node, calls }]) => [
        endpoint,
        { index: node!.index, epoch: calls.epoch + 1 },
      ]),
    );
    return resumedState(image.primary, { processes, ofEnd });
  }

  /** Lets the processes run. @returns the indexes of the nodes that failed to */
  async activate(): Promise<number[]> {
    const failed = this.nodes.map(async (node) => {
      const processes = [...this.#arrivals.values()]
        .filter((arrival) => arrival.node === node)
        .map(({ id, saved, calls }): [number, number, number] => [id, saved.endpoint, calls.epoch + 1]);
      return node.call('image.activate', { processes }).then(
        () => [],
        () => [node.index],
      );
    });
    return (await Promise.all(failed)).flat();
  }
}
