import { DrvsError, msg } from '@drvs/contracts';
import type { IpcKernel } from '@drvs/drvmm-core';
import { SIGKILL } from '@drvs/dvos/processes';
import { reserveOf } from '../../abi/process-terms.js';
import { readMeta } from '../../loader/meta.js';
import { PAGE_BYTES } from '../../loader/shared-memory.js';
import type { ProgramFile } from '../../storage/vfs/program-file.js';
import type { ProcessIdentity } from '../../wasm/kernel/process.js';
import type { Programs } from '../../wasm/programs.js';
import type { DrvmNode, Nodes } from '../nodes/nodes.js';
import type { NodeCounters, SystaskPort } from '../nodes/systask.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import { type PlacementCandidate, placeChild, placeProcess } from '../servers/sched/placement.js';

/** What a kernel charges for an ordinary process beyond its linear memory, at most (wasm/kernel/footprint.ts). */
const OVERHEAD_BYTES = 256 * 1024;
/** A node that does not report its counters within this gets no new process. */
const COUNTERS_TIMEOUT_MS = 2_000;
/** The same for a node that was named, or is the only one that accepts programs. */
const NEEDED_TIMEOUT_MS = 15_000;
/** Sending a program of 64 MiB over a slow link, and compiling it. */
const PROGRAM_TIMEOUT_MS = 120_000;
/** Programs whose need of memory is remembered. */
const MAX_KNOWN = 1_000;
/** Who spawns many processes in a row is not made to wait for counters as fresh as these. */
const COUNTERS_FRESH_MS = 250;

export interface LauncherOptions {
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly programs: Programs;
  readonly table: ProcessTable;
}

/** What it has seen of the nodes that come into question. */
export type NodesSeen = readonly { readonly node: DrvmNode; readonly counters: NodeCounters }[];

export interface ProgramNeeds {
  /** Of its first memory. */
  readonly bytes: number;
  /** Whether it imports a call that finds a directory or reads one, or one of `dvos`, by which it may pass one on. */
  readonly usesDirectories: boolean;
}

/** Starts processes: has programs instrumented, chooses nodes, and has their system tasks run them. */
export class Launcher {
  readonly #o: LauncherOptions;
  /** By the program's hash. */
  readonly #needs = new Map<string, ProgramNeeds>();
  /** Programs on their way to a node, by hash: each is sent once, however many processes wait for it. */
  readonly #sending = new WeakMap<SystaskPort, Map<string, Promise<void>>>();
  #seen: NodesSeen = [];
  #seenAt = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | null = null;

  constructor(options: LauncherOptions) {
    this.#o = options;
  }

  /** Has the program instrumented if it never was. */
  async prepare(program: ProgramFile): Promise<ProgramNeeds> {
    const known = this.#needs.get(program.hash);
    if (known !== undefined) return known;
    const instrumented = await this.#o.programs.instrumented(program.hash, () => program.read());
    const { memory, imports } = readMeta(instrumented);
    const needs = {
      bytes: memory.initialPages * PAGE_BYTES,
      usesDirectories: imports.some(
        ({ module, name }) => module === 'dvos' || /^(path_|fd_prestat_|fd_readdir)/.test(name),
      ),
    };
    this.#needs.set(program.hash, needs);
    for (const oldest of this.#needs.keys()) {
      if (this.#needs.size <= MAX_KNOWN) break;
      this.#needs.delete(oldest);
    }
    return needs;
  }

  /** The nodes that come into question, with their counters. */
  async survey(chosen: DrvmNode | null, avoid: readonly string[]): Promise<NodesSeen> {
    const { nodes, ipc } = this.#o;
    const responsive = nodes.responsive();
    // Of the closed nodes, only the primary's is sure to run this release.
    const hasOpen = responsive.some(({ index }) => nodes.isOpen(index));
    const open = responsive.filter(
      ({ name, index }) => !avoid.includes(name) && (hasOpen ? nodes.isOpen(index) : index === ipc.index),
    );
    if (chosen === null && open.length === 0) {
      const closed = nodes.names();
      throw new DrvsError(
        'StateConflict',
        msg`no node of the DRVM accepts programs: ${closed.join(', ')} accept no new work`,
        {
          hint: 'Restore a node (`drvs node restore NODE`), then start the program again.',
        },
      );
    }
    const wanted = chosen === null ? open : [chosen];
    return this.#ask(wanted, wanted.length === 1);
  }

  /** @throws DrvsError when one that must respond does not */
  async #ask(wanted: readonly DrvmNode[], isNeeded: boolean): Promise<NodesSeen> {
    const timeoutMs = isNeeded ? NEEDED_TIMEOUT_MS : COUNTERS_TIMEOUT_MS;
    const seen = await Promise.all(
      wanted.map(async (node) => {
        try {
          return {
            node,
            counters: await node.systask('systask.counters', {}, { timeoutMs }),
          };
        } catch (error) {
          if (isNeeded) throw error;
          return null;
        }
      }),
    );
    return seen.filter((response) => response !== null);
  }

  /** All nodes as they were a moment ago at most; as they are, where one had no room for `bytes` then. */
  async surveyAll(bytes: number): Promise<NodesSeen> {
    const isFull = this.#seen.some(
      ({ counters }) => counters.memoryBytes + bytes + OVERHEAD_BYTES > counters.memoryLimitBytes,
    );
    if (isFull || performance.now() - this.#seenAt > COUNTERS_FRESH_MS) {
      // Concurrent spawns share one survey.
      this.#looking ??= this.#ask(this.#o.nodes.responsive(), false).then((seen) => {
        this.#seen = seen;
        this.#seenAt = performance.now();
        this.#looking = null;
      });
      await this.#looking;
    }
    return this.#seen.filter(({ node }) => this.#o.nodes.isResponsive(node.index));
  }

  /** @returns the index of the node for a process that begins with so much memory */
  place(
    seen: NodesSeen,
    bytes: number,
    what: string,
    parent: ProcessEntry | null = null,
    terms = parent?.terms,
  ): number {
    const candidates = this.eligible(seen, parent).map(({ node, counters }): PlacementCandidate => {
      const states = new Map(counters.processes.map(({ endpoint, state }) => [endpoint, state]));
      const load = this.#o.table
        .aliveOn(node.index)
        .filter(
          (entry) => entry !== parent && (states.get(entry.endpoint) ?? 'running') === 'running',
        ).length;
      const memoryLimitBytes = counters.memoryLimitBytes + reserveOf(terms) - OVERHEAD_BYTES;
      return { index: node.index, name: node.name, load, ...counters, memoryLimitBytes };
    });
    const index =
      parent === null
        ? placeProcess(candidates, bytes, what)
        : placeChild(candidates, bytes, what, parent.index);
    // Another user of the same counters must not allocate this memory again.
    seen.find(({ node }) => node.index === index)!.counters.memoryBytes += bytes;
    return index;
  }

  /** A child goes where its parent may be, and to a node that is being drained only when all of them are. */
  eligible(seen: NodesSeen, parent: ProcessEntry | null): NodesSeen {
    if (parent === null) return seen;
    const { nodes } = parent.terms;
    const allowed = nodes === null ? seen : seen.filter(({ node }) => nodes.includes(node.index));
    if (allowed.length === 0) {
      throw new DrvsError(
        'InsufficientResources',
        msg`process ${parent.pid} may start processes only on nodes that are not responding`,
      );
    }
    const open = allowed.filter(({ node }) => this.#o.nodes.isOpen(node.index));
    return open.length === 0 ? allowed : open;
  }

  /** Has its node begin a process whose row and descriptors are there. */
  async launch(entry: ProcessEntry, identity: ProcessIdentity, program: ProgramFile): Promise<void> {
    const params = { ...identity, args: [...identity.args], env: [...identity.env] };
    const { systask } = this.#o.nodes.at(entry.index);
    await this.placed(entry, () =>
      this.withProgram(systask, program, () => systask('systask.start', params)),
    );
  }

  /** Makes the process's place known while `begin` starts it there. Where that fails, nothing of it remains. */
  async placed({ endpoint, index }: ProcessEntry, begin: () => Promise<unknown>): Promise<void> {
    this.#o.ipc.setLocation(endpoint, index, 1);
    try {
      await begin();
    } catch (error) {
      // The node may have got it all the same, only its response was lost.
      this.abandon({ endpoint, index });
      throw DrvsError.from(error);
    }
  }

  /** Ends a process whose start is undone. */
  abandon({ endpoint, index }: Pick<ProcessEntry, 'endpoint' | 'index'>): void {
    this.#o.ipc.forgetLocation(endpoint);
    const { systask } = this.#o.nodes.at(index);
    void systask('systask.signal', { endpoint, signal: SIGKILL, reason: null }).catch(() => undefined);
  }

  /** Asks a system task for what it can do only when it has the program, and sends that if it must. */
  async withProgram(
    systask: SystaskPort,
    program: ProgramFile,
    ask: () => Promise<{ started: boolean }>,
  ): Promise<void> {
    if ((await ask()).started) return;
    await this.provide(systask, program.hash, program);
    if ((await ask()).started) return;
    throw new DrvsError(
      'Internal',
      `the node lost the program ${program.hash.slice(0, 12)} right after receiving it`,
    );
  }

  /** Sends the program to a node that may not have it; without its file, from what is kept of it. */
  provide(systask: SystaskPort, hash: string, program: ProgramFile | null): Promise<void> {
    const sending = this.#sending.get(systask) ?? new Map<string, Promise<void>>();
    const sent = sending.get(hash) ?? this.#send(systask, hash, program).finally(() => sending.delete(hash));
    this.#sending.set(systask, sending.set(hash, sent));
    return sent;
  }

  async #send(systask: SystaskPort, hash: string, program: ProgramFile | null): Promise<void> {
    if ((await systask('systask.hasProgram', { hash })).has) return;
    const body = await this.#o.programs.instrumented(hash, null).catch((error: unknown) => {
      if (program === null) throw error;
      return this.#o.programs.instrumented(hash, () => program.read());
    });
    await systask('systask.program', { hash }, { body, timeoutMs: PROGRAM_TIMEOUT_MS });
  }
}
