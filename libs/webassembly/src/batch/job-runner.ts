import { DrvsError, msg } from '@drvs/contracts';
import { type Endpoint, type IpcKernel, PM, VFS } from '@drvs/drvmm-core';
import type { Ending } from '@drvs/dvos/processes';
import { noNetwork } from '../sockets/no-network.js';
import { dvosCalls, type NodeView } from '../wasm/kernel/dvos-calls.js';
import { Kernel } from '../wasm/kernel/kernel.js';
import { Modules } from '../wasm/kernel/modules.js';
import { Processor } from '../wasm/kernel/processor.js';
import { wasiCalls, wasiUnstableCalls } from '../wasm/wasi/index.js';
import { bindServer, replyPort } from './reply-port.js';
import { JobStreams, StreamsServer } from './streams.js';

export interface JobToRun {
  readonly id: number;
  readonly endpoint: Endpoint;
  readonly hash: string;
  readonly args: readonly string[];
  readonly env: readonly string[];
}

export interface JobResult {
  readonly ending: Ending;
  readonly cpuMs: number;
  readonly stdout: Buffer;
  readonly stderr: Buffer;
  readonly writtenBytes?: number;
}

/** Runs jobs on this node: a kernel, and their three streams. */
export class JobRunner {
  readonly kernel: Kernel;
  readonly #streams = new Map<Endpoint, JobStreams>();
  readonly #ended = new Map<Endpoint, (ending: Ending, cpuMs: number) => void>();

  constructor(ipc: IpcKernel, node: NodeView, memoryLimitBytes: number) {
    this.kernel = new Kernel({
      ipc,
      processor: new Processor({
        wasi_snapshot_preview1: wasiCalls,
        wasi_unstable: wasiUnstableCalls,
        dvos: dvosCalls(node),
      }),
      modules: new Modules(),
      streams: noNetwork(),
      memoryLimitBytes,
      onEnded: ({ endpoint }, ending, cpuMs) => this.#ended.get(endpoint)?.(ending, cpuMs),
    });
    for (const endpoint of [VFS, PM] as const)
      bindServer(ipc, new StreamsServer(endpoint, replyPort(ipc, endpoint), this.#streams));
  }

  has(hash: string): boolean {
    return this.kernel.modules.get(hash) !== undefined;
  }

  /** @throws DrvsError as Kernel.start, and NotFound when the program is not here (any more). */
  run({ id, endpoint, hash, args, env }: JobToRun, input: Uint8Array): Promise<JobResult> {
    const module = this.kernel.modules.get(hash);
    if (module === undefined)
      throw new DrvsError('NotFound', msg`the program ${hash.slice(0, 12)} is not here`);
    const streams = new JobStreams(input);
    this.#streams.set(endpoint, streams);
    const { promise, resolve } = Promise.withResolvers<JobResult>();
    this.#ended.set(endpoint, (ending, cpuMs) => {
      this.#forget(endpoint);
      resolve({
        ending,
        cpuMs,
        stdout: streams.output(0),
        stderr: streams.output(1),
        writtenBytes: streams.writtenBytes,
      });
    });
    try {
      this.kernel.start({ endpoint, pid: id, args, env, programHash: hash }, module);
    } catch (error) {
      this.#forget(endpoint);
      throw error;
    }
    return promise;
  }

  #forget(endpoint: Endpoint): void {
    this.#streams.delete(endpoint);
    this.#ended.delete(endpoint);
  }
}
