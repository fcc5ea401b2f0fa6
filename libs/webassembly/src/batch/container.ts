import { mkdirSync } from 'node:fs';
import {
  type ContainerEvent,
  type ContainerMethod,
  type ContainerSpec,
  DrvsError,
  type ExitStatus,
  type HomeMoveResult,
  msg,
  type ProcessRow,
  type RpcContext,
  type RpcPeer,
  type StartProcess,
  valueOr,
  withBody,
} from '@drvs/contracts';
import {
  DS,
  type Endpoint,
  FIRST_USER_SLOT,
  IpcKernel,
  MAX_GENERATION,
  makeEndpoint,
} from '@drvs/drvmm-core';
import { poll } from '@drvs/drvmm-core/async';
import {
  ChangesByPid,
  type ContainerOptions,
  type ContainerStatus,
  callContainer,
  commonStatus,
  type DrvmMethod,
  type DrvmMethods,
  type DvosContainer,
  forward,
  guestMemoryBytes,
  invoke,
  type LifecycleState,
  type Params,
  type Reply,
  serveForwarded,
} from '@drvs/dvos/driver';
import {
  type Ending,
  EndingShape,
  endingOfSignal,
  type OutputPiece,
  type OutputRequest,
  type OutputResult,
  type OutputSource,
  piecesFrom,
  SIGKILL,
  SIGTERM,
  sendOutput,
  signalNamed,
} from '@drvs/dvos/processes';
import { z } from 'zod';
import { ColdStart, type ColdStartHost } from '../storage/durability/cold-start.js';
import { nodeNameOf } from '../storage/durability/host.js';
import { PrimaryRecord } from '../storage/durability/primary-record.js';
import { Scrubber } from '../storage/durability/scrubber.js';
import { Versions } from '../storage/durability/versions.js';
import { fileMethods } from '../storage/files/file-methods.js';
import { TemporaryFiles } from '../storage/files/temporary-files.js';
import { openStorage, type Storage } from '../storage/storage.js';
import { argumentsFor } from '../storage/vfs/program-file.js';
import { Programs } from '../wasm/programs.js';
import { JobJournal } from './job-journal.js';
import { type Job, JobQueue, MAX_QUEUED_JOBS } from './job-queue.js';
import { type JobResult, JobRunner, type JobToRun } from './job-runner.js';
import { ObjectServer } from './objects.js';
import { receiveCopies, sendCopy } from './offline-copy.js';
import { bindServer, replyPort } from './reply-port.js';

const GIB = 1_024 * 1_048_576;
/** Jobs of a node at a time, for each CPU of it: while one is being brought there, others run. */
const PLACES_PER_CPU = 8;
/** Endpoints are given in turn; so many jobs are never under way. */
const JOB_SLOTS = 16_384;
/** A job may take as long as it takes. */
const NO_TIMEOUT_MS = Number.POSITIVE_INFINITY;
const OUTPUT_FOLDER = '/jobs';
const MAX_REQUEST_KEYS = 10_000;
const STOP_POLL_MS = 20;

/** What the containers of a batch DRVM send to each other, besides ContainerMethods. */
const Peer = {
  'job.program': z.object({ hash: z.string() }),
  /** Body: standard input. Result: how it ended; its body is what it wrote, standard output first. */
  'job.run': z.object({
    id: z.int(),
    endpoint: z.int(),
    hash: z.string(),
    args: z.array(z.string()),
    env: z.array(z.string()),
  }),
  'job.signal': z.object({ id: z.int(), signal: z.int() }),
};
const Ran = z.object({
  ending: EndingShape,
  cpuMs: z.number(),
  stdoutBytes: z.int(),
  writtenBytes: z.int().optional(),
});

/**
 * DVOS `batch`: a job queue and a shared object store, and nothing else. Programs are those of `mol`; they get standard input,
 * write to standard output and error, and share objects by the calls of DS. There are no files, pipes, consoles, nor other
 * processes, so a job costs a machine and one message there and back.
 *
 *     process.start ──▶ JobQueue (primary) ──job.run──▶ JobRunner (any node) ──▶ its end and output, kept by the primary
 */
export class BatchContainer implements DvosContainer {
  readonly #o: ContainerOptions;
  readonly #ipc: IpcKernel;
  readonly #runner: JobRunner;
  readonly #programs: Programs;
  readonly #versions: Versions;
  readonly #scrubber: Scrubber;
  readonly #coldStart: ColdStart;
  /** Why files cannot be stored at present, if they cannot. */
  #storageProblem: string | null = null;
  #spec: ContainerSpec;
  #state: LifecycleState = 'starting';
  #queue = new JobQueue();
  #storage: Storage | null = null;
  #journal: JobJournal | null = null;
  #temporaryFiles: TemporaryFiles | null = null;
  /** Several jobs may share a temporary file; the last one to end removes it. */
  readonly #temporaryPaths = new Set<string>();
  readonly #changes = new ChangesByPid();
  /** Nodes that had no room for a job lately: they get none until one of theirs has ended. */
  readonly #full = new Set<number>();
  #isDispatchDue = false;
  /** Jobs by the keys of those who submitted them. */
  readonly #byKey = new Map<string, number>();

  constructor(options: ContainerOptions) {
    const { spec, transport } = options;
    this.#o = options;
    this.#spec = spec;
    this.#ipc = new IpcKernel({
      index: spec.index,
      home: spec.home,
      network: { send: (peer, frame) => void transport.sendIpc(peer, frame) },
    });
    const nodeName = () => nodeNameOf(this.#spec, spec.index);
    const count = () => this.#spec.peers.length;
    this.#runner = new JobRunner(
      this.#ipc,
      {
        index: spec.index,
        get name() {
          return nodeName();
        },
        get count() {
          return count();
        },
      },
      guestMemoryBytes(spec),
    );
    this.#runner.kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    this.#programs = new Programs(options.dataFolder, options.instrument, this.#runner.kernel.memory);
    const host = this.#storageHost();
    this.#versions = new Versions(host);
    this.#scrubber = new Scrubber(host);
    this.#coldStart = new ColdStart(host, this.#versions);
  }

  /** There is one copy, in the primary's data folder (see `offline-copy.ts`). */
  #storageHost(): ColdStartHost {
    const { dataFolder, transport, emit } = this.#o;
    return {
      dataFolder,
      emit,
      record: new PrimaryRecord(dataFolder, { index: this.#spec.home, epoch: 0 }),
      spec: () => this.#spec,
      control: (peer) => transport.control(peer),
      incarnationOf: () => null,
      primary: () => this.#storage,
      replica: () => null,
      isPacking: () => false,
      isReceiving: () => false,
      askGroup: async () => null,
      endProcesses: () => {},
      resume: () => {
        this.#openPrimary(dataFolder);
        this.#dispatch();
      },
      serves: () => {},
      restart: (reason) => this.#o.restart?.(reason),
    };
  }

  get #isPrimary(): boolean {
    return this.#spec.index === this.#spec.home;
  }

  async start(): Promise<void> {
    const { dataFolder, transport } = this.#o;
    mkdirSync(dataFolder, { recursive: true, mode: 0o700 });
    await this.#programs.open();
    if (this.#isPrimary && this.#coldStart.mayOpenAlone()) this.#openPrimary(dataFolder);
    transport.events = {
      ipc: (peer, frame) => this.#ipc.deliver(peer, frame),
      peerUp: (peer) => {
        this.#ipc.peerUp(peer);
        this.#dispatch();
      },
      // What ran there fails with its call, and starts again elsewhere.
      peerLost: (peer) => {
        this.#ipc.peerLost(peer);
        if (peer === this.#spec.home)
          this.#runner.kernel.endAll(endingOfSignal(SIGKILL, 'node lost: the primary is not responding'));
      },
      control: (_peer, rpc) => this.#serve(rpc),
    };
    transport.setPeers(this.#spec.peers);
    await transport.start();
    this.#state = 'running';
    if (this.#isPrimary && this.#storage === null) void this.#coldStart.run(true);
    this.#dispatch();
  }

  #openPrimary(dataFolder: string): void {
    const port = (endpoint: Endpoint) => replyPort(this.#ipc, endpoint);
    const storage = openStorage({
      dataFolder,
      diskBytes: this.#spec.limits.diskGiB * GIB,
      port,
      onTrouble: (problem) => {
        this.#storageProblem = problem;
      },
    });
    this.#storage = this.#scrubber.watch(storage);
    this.#versions.opened(storage.files);
    storage.vfs.makeDirectory(OUTPUT_FOLDER, true);
    bindServer(this.#ipc, new ObjectServer(port(DS), storage.vfs));
    const queue = new JobQueue();
    this.#journal = new JobJournal(dataFolder, queue);
    this.#queue = queue;
    this.#temporaryFiles = new TemporaryFiles(storage.vfs, () => queue.present());
    for (const job of queue.present())
      for (const path of job.temporaryFiles ?? []) this.#temporaryPaths.add(path);
  }

  status(): ContainerStatus {
    const { kernel } = this.#runner;
    return {
      ...commonStatus(this.#o, this.#spec, this.#state, {
        blocking: [this.#coldStart.trouble],
        other: [this.#storageProblem, this.#scrubber.trouble],
      }),
      storage: { version: this.#versions.committed, isLost: this.#coldStart.isLost },
      processes: kernel.size,
      guestMemoryBytes: kernel.memory.usedBytes,
      refused: { ...this.#o.transport.refused, frames: this.#ipc.counters.framesDropped },
      ipc: this.#ipc.usage,
      disk: { readBytes: 0, writtenBytes: 0, operations: 0 },
      home: { index: this.#spec.home, epoch: this.#spec.homeEpoch ?? 0 },
    };
  }

  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown> {
    return callContainer(this, method, params, context);
  }

  async request<M extends DrvmMethod>(method: M, params: Params<M>, context: RpcContext): Promise<Reply<M>> {
    if (this.#isPrimary) return invoke('batch', this.#methods(), method, params, context);
    const primary = this.#o.transport.control(this.#spec.home);
    if (primary !== undefined) return forward(primary, method, params, context);
    throw new DrvsError(
      'ContainerUnreachable',
      msg`the DRVM’s primary node ${nodeNameOf(this.#spec, this.#spec.home)} is not responding`,
      { hint: 'Check `drvs node list`; jobs and objects are managed on that node.' },
    );
  }

  #methods(): DrvmMethods {
    this.#coldStart.requireStorage();
    if (this.#storage === null)
      throw new DrvsError(
        'ContainerUnreachable',
        msg`the DRVM has not opened its files: ${this.#coldStart.trouble}`,
      );
    const { vfs, archives } = this.#storage;
    return {
      ...fileMethods(vfs),
      ...archives.methods(vfs),
      'process.start': (params) => this.#submit(params),
      'process.list': () => this.#rowsOf([...this.#queue.present()]),
      'process.listEnded': ({ limit }) => {
        const ended = [...this.#queue.all()].filter(({ ending }) => ending !== null);
        return this.#rowsOf(ended.slice(-limit).reverse());
      },
      'process.kill': ({ pid, signal }) => this.#kill(pid, signal),
      'process.wait': ({ pid }, { signal }) => this.#wait(pid, signal),
      'process.output': (params, context) => this.#output(params, context),
      // A job's output is stored whole, so no client is waited for.
      'process.acknowledge': () => ({}),
      'process.detach': () => ({}),
      'home.move': ({ to }) => this.#copyTo(to),
      'console.list': () => [],
    };
  }

  /** @returns the primary that the next specs may name */
  async #copyTo(to: number): Promise<HomeMoveResult> {
    const beganMs = performance.now();
    if (!this.#spec.storageOnly)
      throw new DrvsError('StateConflict', 'a batch DRVM can move only while it is stopped', {
        hint: 'Stop the DRVM first.',
      });
    const rpc = this.#o.transport.control(to);
    if (rpc === undefined)
      throw new DrvsError('ContainerUnreachable', msg`${nodeNameOf(this.#spec, to)} is not responding`);
    // From here on nothing writes to the files.
    this.#scrubber.close();
    await this.#versions.close();
    this.#storage!.flush();
    const copied = await sendCopy(rpc, this.#o.dataFolder, this.#storage!.vfs.usage().usedBytes);
    const homeEpoch = (this.#spec.homeEpoch ?? 0) + 1;
    return { home: to, homeEpoch, ...copied, pauseMs: 0, totalMs: performance.now() - beganMs, rounds: 1 };
  }

  // ---- jobs, on the primary

  /** The same key twice submits once. */
  #submit(params: StartProcess): { pid: number; node: string } {
    const { program, name, args, env, stdinPath, node, avoid, requestKey, temporaryFiles } = params;
    const { vfs } = this.#storage!;
    if (this.#state === 'stopping')
      throw new DrvsError('StateConflict', 'the DRVM is stopping and accepts no jobs');
    const known = requestKey === undefined ? undefined : this.#byKey.get(requestKey);
    if (known !== undefined) return { pid: known, node: '' };
    const file = vfs.program(program);
    if (stdinPath !== null) vfs.stat(stdinPath);
    const indexOf = (wanted: string): number => {
      const peer = this.#spec.peers.find(({ nodeName }) => nodeName === wanted);
      if (peer !== undefined) return peer.index;
      throw new DrvsError('NotFound', msg`the DRVM has no node named ${wanted}`);
    };
    const request = {
      program,
      args: [...argumentsFor(file, [name ?? program, ...args])],
      env: Object.entries(env).map(([key, value]) => `${key}=${value}`),
      temporaryFiles,
      stdinPath,
      node: node === null ? null : indexOf(node),
      avoid: this.#spec.peers.filter(({ nodeName }) => avoid.includes(nodeName)).map(({ index }) => index),
    };
    const job = this.#queue.add(request, Date.now());
    if (job === null) {
      throw new DrvsError('InsufficientResources', msg`${MAX_QUEUED_JOBS} jobs are already queued`, {
        hint: 'Submit more when some have finished.',
      });
    }
    this.#journal!.queued(job);
    for (const path of temporaryFiles ?? []) this.#temporaryPaths.add(path);
    this.#temporaryFiles!.sweep(Date.now());
    if (requestKey !== undefined) this.#byKey.set(requestKey, job.id);
    for (const oldest of this.#byKey.keys()) {
      if (this.#byKey.size <= MAX_REQUEST_KEYS) break;
      this.#byKey.delete(oldest);
    }
    this.#dispatch();
    return { pid: job.id, node: '' };
  }

  /** Soon, once for all that have come meanwhile. */
  #dispatch(): void {
    if (!this.#isPrimary || this.#isDispatchDue || this.#state !== 'running' || this.#spec.storageOnly)
      return;
    this.#isDispatchDue = true;
    setImmediate(() => {
      this.#isDispatchDue = false;
      const { transport } = this.#o;
      const places = Math.max(1, Math.round((PLACES_PER_CPU * this.#spec.limits.cpuMilli) / 1_000));
      const nodes = this.#spec.peers
        .filter(({ index, isClosed }) => !isClosed && !this.#full.has(index))
        .filter(({ index }) => index === this.#spec.index || transport.isUp(index))
        .map(({ index }) => ({ index, places }));
      for (const job of this.#queue.dispatch(nodes)) void this.#run(job);
    });
  }

  async #run(job: Job): Promise<void> {
    const { vfs } = this.#storage!;
    const endpoint = makeEndpoint(
      FIRST_USER_SLOT + (job.id % JOB_SLOTS),
      1 + ((Math.floor(job.id / JOB_SLOTS) * 3 + job.tries) % MAX_GENERATION),
    );
    this.#ipc.setLocation(endpoint, job.index, 1);
    try {
      const program = vfs.program(job.program);
      // Only for a node that has not had it yet.
      const body = () => this.#programs.instrumented(program.hash, () => program.read());
      const input =
        job.stdinPath === null ? NO_BYTES : vfs.readWhole(job.stdinPath, Number.POSITIVE_INFINITY);
      const { id, args, env, index } = job;
      const toRun = { id, endpoint, hash: program.hash, args: [...args], env: [...env] };
      const result =
        index === this.#spec.index
          ? await this.#runHere(toRun, input, body)
          : await this.#runThere(index, toRun, input, body);
      this.#full.delete(index);
      this.#end(job, result);
    } catch (error) {
      this.#failed(job, DrvsError.from(error));
    } finally {
      this.#ipc.forgetLocation(endpoint);
      this.#dispatch();
    }
  }

  async #runHere(job: JobToRun, input: Uint8Array, program: () => Promise<Uint8Array>): Promise<JobResult> {
    if (!this.#runner.has(job.hash)) await this.#runner.kernel.modules.add(job.hash, await program());
    this.#requireNotKilled(job);
    return this.#runner.run(job, input);
  }

  /** A kill finds no process while the job's program is being loaded. */
  #requireNotKilled({ id }: JobToRun): void {
    if (this.#queue.find(id)?.ending !== null)
      throw new DrvsError('Cancelled', msg`job ${id} has already finished`);
  }

  async #runThere(
    index: number,
    job: JobToRun,
    input: Uint8Array,
    program: () => Promise<Uint8Array>,
  ): Promise<JobResult> {
    const rpc = this.#o.transport.control(index);
    if (rpc === undefined)
      throw new DrvsError('NodeUnreachable', msg`${nodeNameOf(this.#spec, index)} is not responding`);
    const run = () => rpc.call('job.run', job, { body: input, timeoutMs: NO_TIMEOUT_MS });
    const reply = await run().catch(async (error: unknown) => {
      if (DrvsError.from(error).code !== 'NotFound') throw error;
      await rpc.call('job.program', { hash: job.hash }, { body: await program(), timeoutMs: NO_TIMEOUT_MS });
      this.#requireNotKilled(job);
      return run();
    });
    const { stdoutBytes, ...result } = Ran.parse(reply.result);
    const output = Buffer.from(reply.body);
    return { ...result, stdout: output.subarray(0, stdoutBytes), stderr: output.subarray(stdoutBytes) };
  }

  /** It could not start, or its node was lost with it. */
  #failed(job: Job, error: DrvsError): void {
    const isFull = error.code === 'InsufficientResources';
    const isLost = ['NodeUnreachable', 'ContainerUnreachable', 'Cancelled'].includes(error.code);
    // (One that would not fit an empty node either has another error.)
    if (isFull && this.#queue.runningOn(job.index) > 1) this.#full.add(job.index);
    if ((isFull || isLost) && this.#queue.putBack(job, isLost)) return;
    const ending = endingOfSignal(
      SIGKILL,
      isLost ? `node lost, ${job.tries} times: ${error.message}` : error.message,
    );
    this.#end(job, { ending, cpuMs: 0, stdout: NO_BYTES, stderr: NO_BYTES });
  }

  #end(job: Job, { ending, cpuMs, stdout, stderr, writtenBytes }: JobResult): void {
    // A job that a stop has ended starts again.
    if (job.ending !== null || this.#state === 'stopping') return;
    const { vfs } = this.#storage!;
    for (const [suffix, bytes] of [
      ['out', stdout],
      ['err', stderr],
    ] as const) {
      if (bytes.length === 0) continue;
      try {
        vfs.writeFile(`${OUTPUT_FOLDER}/${job.id}.${suffix}`, bytes, { truncate: true });
      } catch (error) {
        this.#emit(
          'process.limited',
          job,
          `job ${job.id}: its output was not saved: ${(error as Error).message}`,
        );
      }
    }
    for (const forgotten of this.#queue.end(job, ending, cpuMs, writtenBytes))
      this.#removeOutput(forgotten.id);
    this.#journal!.ended(job);
    const temporary = [job.program, job.stdinPath ?? ''].filter((path) => this.#temporaryPaths.has(path));
    if (temporary.length > 0)
      for (const path of this.#temporaryFiles!.release(temporary)) this.#temporaryPaths.delete(path);
    this.#changes.notify(job.id);
  }

  #removeOutput(id: number): void {
    for (const suffix of ['out', 'err']) {
      try {
        this.#storage!.vfs.remove(`${OUTPUT_FOLDER}/${id}.${suffix}`);
      } catch {
        // It wrote nothing there, or its user has removed it.
      }
    }
  }

  #rowsOf(jobs: readonly Job[]): ProcessRow[] {
    return jobs.map((job) => ({
      pid: job.id,
      ppid: 0,
      node: job.index < 0 ? '' : nodeNameOf(this.#spec, job.index),
      state: ({ queued: 'starting', running: 'running', ended: 'zombie' } as const)[job.state],
      cpuMs: Math.round(job.cpuMs),
      memoryBytes: 0,
      command: job.args.join(' '),
      endpoint: 0,
      startedAt: new Date(job.queuedAt).toISOString(),
      exitCode: job.ending?.exitCode ?? null,
      signal: job.ending?.signal ?? null,
    }));
  }

  #known(id: number): Job {
    const job = this.#queue.find(id);
    if (job !== undefined) return job;
    throw new DrvsError('NotFound', msg`the DRVM has no job ${id}`, {
      hint: '`drvs ps` lists queued and running jobs; the last 10,000 finished jobs are retained.',
    });
  }

  async #kill(id: number, text: string): Promise<{ pid: number; signal: string }> {
    const signal = signalNamed(text);
    if (signal === undefined)
      throw new DrvsError('InvalidInput', msg`there is no signal ${text}`, { field: 'signal' });
    const job = this.#known(id);
    if (job.ending !== null) throw new DrvsError('NotFound', msg`job ${id} has already finished`);
    // Jobs have no handlers to speak of: whatever would end a program ends the job.
    if (signal.action === 'terminate') {
      const ending = endingOfSignal(signal.number);
      const { index } = job;
      const wasRunning = job.state === 'running';
      this.#end(job, { ending, cpuMs: 0, stdout: NO_BYTES, stderr: NO_BYTES });
      if (wasRunning && index === this.#spec.index) this.#endHere(id, ending);
      else if (wasRunning)
        await this.#o.transport.control(index)?.call('job.signal', { id, signal: signal.number });
    }
    return { pid: id, signal: signal.name };
  }

  #endHere(id: number, ending: Ending): void {
    const found = this.#runner.kernel.counters().find(({ pid }) => pid === id);
    if (found !== undefined) this.#runner.kernel.end(found.endpoint as Endpoint, ending);
  }

  async #wait(id: number, signal: AbortSignal): Promise<ExitStatus> {
    const job = this.#known(id);
    await this.#changes.until(id, () => job.ending !== null, signal);
    return { ...job.ending! };
  }

  /** What a job has written is there when it has ended. */
  async #output(request: OutputRequest, context: RpcContext): Promise<OutputResult> {
    const { pid, follow } = request;
    if (follow) await this.#wait(pid, context.signal);
    const { ending, writtenBytes = 0 } = this.#known(pid);
    if (ending === null) return { nextOffset: request.offset, lost: 0, exit: null };
    const stdout = this.#kept(`${OUTPUT_FOLDER}/${pid}.out`);
    const stderr = this.#kept(`${OUTPUT_FOLDER}/${pid}.err`);
    const pieces: OutputPiece[] = [
      { stream: 'stdout', offset: 0, bytes: stdout },
      { stream: 'stderr', offset: stdout.length, bytes: stderr },
    ];
    const source: OutputSource = {
      end: () => Math.max(stdout.length + stderr.length, writtenBytes),
      hasEnded: () => true,
      exit: () => ({ ...ending }),
      read: (offset) => piecesFrom(pieces, offset),
      until: async () => {},
    };
    return sendOutput(source, request, context);
  }

  #kept(path: string): Uint8Array {
    return valueOr(() => this.#storage!.vfs.readWhole(path, Number.POSITIVE_INFINITY), NO_BYTES);
  }

  // ---- peers

  #serve(rpc: RpcPeer): void {
    for (const part of [this.#versions, this.#coldStart]) part.serve(rpc);
    if (!this.#isPrimary) receiveCopies(rpc, this.#o.dataFolder, () => this.#spec.limits.diskGiB * GIB);
    rpc.handle('job.program', async (params, { body }) => {
      await this.#runner.kernel.modules.add(Peer['job.program'].parse(params).hash, body.slice());
      return {};
    });
    rpc.handle('job.run', async (params, { body }) => {
      const job = Peer['job.run'].parse(params);
      const { ending, cpuMs, stdout, stderr, writtenBytes } = await this.#runner.run(
        { ...job, endpoint: job.endpoint as Endpoint },
        body.slice(),
      );
      const result = { ending: { ...ending }, cpuMs, stdoutBytes: stdout.length, writtenBytes };
      return withBody(result, Buffer.concat([stdout, stderr]));
    });
    rpc.handle('job.signal', (params) => {
      const { id, signal } = Peer['job.signal'].parse(params);
      this.#endHere(id, endingOfSignal(signal));
      return {};
    });
    serveForwarded(rpc, async (method, params, context) => {
      if (!this.#isPrimary) throw new DrvsError('ContainerUnreachable', 'this container is not the primary');
      return this.request(method, params, context);
    });
  }

  async update(spec: ContainerSpec): Promise<void> {
    if (spec.generation < this.#spec.generation) return;
    if (spec.home !== this.#spec.home) {
      throw new DrvsError('StateConflict', 'the primary of a running batch DRVM cannot move', {
        hint: 'Stop the DRVM first.',
      });
    }
    this.#spec = spec;
    this.#runner.kernel.memory.limitBytes = guestMemoryBytes(spec);
    this.#runner.kernel.scheduler.cpuMilli = spec.limits.cpuMilli;
    this.#versions.check();
    this.#storage?.vfs.setLimit(spec.limits.diskGiB * GIB);
    this.#o.transport.setPeers(spec.peers);
    this.#dispatch();
  }

  /** Unfinished jobs start again with the DRVM. */
  async stop(graceMs: number): Promise<void> {
    this.#state = 'stopping';
    const { kernel } = this.#runner;
    for (const { endpoint } of kernel.counters()) kernel.signal(endpoint as Endpoint, SIGTERM);
    await poll(() => kernel.size === 0, { timeoutMs: graceMs, intervalMs: STOP_POLL_MS });
    this.#journal?.close();
    this.#journal = null;
    kernel.close();
    this.#coldStart.close();
    this.#scrubber.close();
    await this.#versions.close();
    await this.#o.transport.close();
    this.#storage?.close();
  }

  #emit(kind: ContainerEvent['kind'], { id, index }: Job, text: string): void {
    const node = nodeNameOf(this.#spec, index);
    this.#o.emit({ kind, drvmId: this.#spec.drvmId, pid: id, node, text, at: new Date().toISOString() });
  }
}

const NO_BYTES = Buffer.alloc(0);
