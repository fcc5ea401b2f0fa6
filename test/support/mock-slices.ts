// A real primary of a `linux` DRVM with personal accounts and journals on disk. Its slices and their tasks' inits are mocks.
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FIRST_PERSONAL_UID, MAX_TASKS } from '@drvs/contracts';
import { JobTable } from '../../libs/dvos/src/linux/jobs/records/job-table.js';
import { LinuxPrimary } from '../../libs/dvos/src/linux/primary.js';
import {
  encodeFrame,
  Frame,
  FrameReader,
  PROTOCOL_VERSION,
  words,
} from '../../libs/dvos/src/supervisor/init/frames.js';
import { AccountTable } from '../../libs/dvos/src/supervisor/people/account-table.js';
import { readTable } from '../../libs/dvos/src/supervisor/primary/task-table.js';
import { applyReport } from '../../libs/dvos/src/supervisor/primary/usage.js';
import { decodeLinkFrame, LinkFrame, PeerMethods } from '../../libs/dvos/src/supervisor/slice/protocol.js';

const MIB = 2 ** 20;
const USAGE = { isRunning: true, cpuMs: 0, memoryBytes: MIB, processes: 2, memoryKills: 0, refusedForks: 0 };

export class MockSlices {
  readonly folder = mkdtempSync(`${tmpdir()}/drvs-slices-`);
  readonly disk = { limitBytes: 2 ** 40, usedBytes: 0 };
  primary: LinuxPrimary;
  /** The size of the parameters of all calls to slices. */
  sentBytes = 0;
  /** Real slices do that on their own nodes, so a benchmark of the primary turns it off. */
  parsesCalls = true;
  /** What the slices report when they join. */
  maxTasks = MAX_TASKS;
  /** Sees each call to a slice first. A result other than undefined replaces the mock's. */
  intercept = (_index, _method, _params) => undefined;
  /** Gets the events that the primary sends to the API. */
  onEvent = (_event) => {};
  /** The programs that the image lacks. */
  readonly missingPrograms = new Set<string>();
  #nodes;
  #cpuMilli;
  #memoryBytes;
  #spec;
  #term = 0;

  /** The people are named person0, person1 and so on. */
  constructor({ nodes, people, cpus = 64, memoryMiB = 65_536, queue }) {
    this.#spec = { drvmName: 'lab', linux: { accounts: 'personal', queue } };
    this.#cpuMilli = cpus * 1_000;
    this.#nodes = Array.from({ length: nodes }, (_, index) => ({
      index,
      nodeName: `node${index}`,
      pids: new Set(),
    }));
    this.#memoryBytes = memoryMiB * MIB;
    const accounts = Array.from({ length: people }, (_, nth) => ({
      name: `person${nth}`,
      personId: `id${nth}`,
      uid: FIRST_PERSONAL_UID + nth,
    }));
    writeFileSync(`${this.folder}/accounts.json`, JSON.stringify({ version: 1, accounts }));
  }

  get parts() {
    return this.primary.system.parts;
  }

  /** Opens a primary, which takes over from the present one if there is one. */
  async open() {
    const handover = await this.primary?.handOver(5_000);
    const stateFolder = { path: this.folder, guard: (work) => work() };
    const options = {
      claim: { index: 0, epoch: 0, term: ++this.#term },
      peers: {
        self: 0,
        all: () => this.#nodes,
        has: () => true,
        isUp: () => true,
        nameOf: (index) => this.#nodes[index].nodeName,
        indexOf: (name) => this.#nodes.findIndex(({ nodeName }) => nodeName === name),
        call: async (index, method, params) => ({ result: await this.#serve(index, method, params) }),
        send: (index, frame) => setImmediate(() => this.#toInit(index, decodeLinkFrame(frame))),
      },
      stateFolder,
      slice: { layout: {}, agent: async () => ({}) },
      files: {
        disk: this.disk,
        requireRoom: async () => {},
        reserveUpload: async () => {},
        reserveOutput: async (bytes) => {
          const outputs = await this.parts.table.keptOutputs();
          if (outputs.reduce((sum, each) => sum + each.bytes, bytes) > this.disk.limitBytes)
            throw new Error('full');
        },
        append: async () => {},
        usage: { attach() {}, diskOf() {}, isOverLimit: () => false },
      },
      spec: () => this.#spec,
      emit: (event) => this.onEvent(event),
    };
    this.primary = new LinuxPrimary(
      options,
      handover ?? (await readTable(stateFolder)),
      await JobTable.read(stateFolder),
      await AccountTable.read(stateFolder),
    );
    await this.primary.open();
    return this;
  }

  async close() {
    await this.primary.handOver(5_000);
    rmSync(this.folder, { recursive: true, maxRetries: 3 });
  }

  /** A request of the API on behalf of the person with this number. */
  async call(person, method, params, body = new Uint8Array()) {
    const asker = { id: `id${person}`, name: `person${person}`, access: 'use' };
    return this.primary.methods[method]({ ...params, asker }, { signal: new AbortController().signal, body });
  }

  /** @returns the task, once its program runs */
  async start(person, node = null) {
    const request = { program: 'sleep', args: ['infinity'], node, requestKey: randomUUID() };
    return this.parts.table.known((await this.call(person, 'process.start', request)).pid);
  }

  /** Opens an SSH session. @returns the name of its stream */
  async connect(person) {
    const stream = randomUUID();
    await this.call(person, 'stream.open', { stream, target: { kind: 'session', env: {} } });
    return stream;
  }

  /** The task's program writes to its standard output. */
  print(task, bytes) {
    for (let at = 0; at < bytes.length; at += 16_384)
      this.#fromInit(task.index, task.pid, encodeFrame(Frame.data, 1, bytes.subarray(at, at + 16_384)));
  }

  exit(task) {
    this.parts.tasks.exited(task, { exitCode: 0, signal: null, reason: null });
    return task.removed;
  }

  /** The slices report their tasks' usage, as a real one does each second. */
  report(indexes = this.#nodes.map(({ index }) => index)) {
    for (const index of indexes) applyReport(this.parts, index, this.#reportOf(index));
  }

  #reportOf(index) {
    return {
      cpuMilli: this.#cpuMilli,
      memoryLimitBytes: this.#memoryBytes,
      isStopping: false,
      maxTasks: this.maxTasks,
      jobs: {
        guaranteedCpuMilli: this.#cpuMilli,
        ceilingCpuMilli: this.#cpuMilli,
        ceilingMemoryBytes: this.#memoryBytes,
        gpus: [],
      },
      tasks: [...this.#nodes[index].pids].map((pid) => ({ pid, ...USAGE })),
    };
  }

  async #serve(index, method, sent) {
    const text = JSON.stringify(sent);
    this.sentBytes += text.length;
    await nextTurn();
    const params = this.parsesCalls ? PeerMethods[method].params.parse(JSON.parse(text)) : sent;
    const result = await this.intercept(index, method, params);
    if (result !== undefined) return result;
    const { pids } = this.#nodes[index];
    switch (method) {
      case 'slice.join':
        return { pids: params.keep, proof: null, report: this.#reportOf(index) };
      case 'slice.measure':
        return this.#reportOf(index);
      case 'slice.hosts':
        return { keepsAccounts: true };
      case 'slice.route':
      case 'slice.changeRoutes':
        return { version: params.version };
      case 'task.start':
        pids.add(params.pid);
        this.parts.links.receive(index, { kind: LinkFrame.opened, pid: params.pid });
        this.#fromInit(index, params.pid, encodeFrame(Frame.hello, PROTOCOL_VERSION, words(0, 0)));
        return {};
      case 'task.remove':
        pids.delete(params.pid);
        return null;
      default:
        return {};
    }
  }

  /** An init executes every program that is not missing, and accepts every connection. */
  #toInit(index, { pid, bytes }) {
    for (const [type, channel] of new FrameReader().read(bytes)) {
      if (type === Frame.start) this.#fromInit(index, pid, encodeFrame(Frame.executed, this.#errnoOf(pid)));
      if (type === Frame.open) this.#fromInit(index, pid, encodeFrame(Frame.opened, channel));
    }
  }

  #errnoOf(pid) {
    const isMissing = this.missingPrograms.has(this.parts.table.find(pid)?.record.command.split(' ')[0]);
    return isMissing ? constants.errno.ENOENT : 0;
  }

  #fromInit(index, pid, bytes) {
    this.parts.links.receive(index, { kind: LinkFrame.fromInit, pid, bytes });
  }
}
