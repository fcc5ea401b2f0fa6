// A real API and database with the `linux` DRVM `lab` on two full nodes. The agents are mocks that keep its jobs and its one file.
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { DrvsError, withBody } from '@drvs/contracts';
import { expect } from '@jest/globals';
import { UnparkLoop } from '../../../apps/api/src/orchestration/plans/unpark-loop.js';
import { LedgerSession } from '../../../apps/api/src/platform/background-jobs/ledger-session.js';
import { preparePostgres } from '../../../apps/cli/src/stack/postgres.js';
import type { AgentPeer } from '../../support/agent-peer.js';
import { startApi, type TestApi } from '../../support/api.js';
import { TestCluster, until } from '../../support/cluster.js';
import type { TestPostgres } from '../../support/postgres.js';

const MIB = 1 << 20;
const WAIT_MS = 120_000;
const UNFINISHED = { state: { in: ['queued', 'running'] } };

export class Site {
  api: TestApi;
  cluster: TestCluster;
  readonly agents = new Map<string, AgentPeer>();
  labId: string;
  /** What `lab` must have in the end. */
  size = { cpu: 2, memoryMiB: 6000, diskGiB: 4 };
  /** `node` is null while a job is saved. Without `hasRoom`, the job fits on no other slice. */
  jobs = [
    { job: 1, node: 'n1', hasRoom: true, isKilled: false },
    { job: 2, node: 'n2', hasRoom: true, isKilled: false },
  ];
  file = Buffer.from('results');
  #held: {
    method: string;
    matches: (params) => boolean;
    isReached: boolean;
    released: PromiseWithResolvers<void>;
  };
  #imported: Buffer[] = [];
  #folder: string;
  #url: string;

  constructor(private readonly postgres: TestPostgres) {}

  get db() {
    return this.cluster.database.unrestricted;
  }

  async start() {
    this.#folder = await mkdtemp(join(tmpdir(), 'drvs-pairs-'));
    this.#url = await this.postgres.createDatabase();
    await this.#startApi();
    await this.cluster.tenant('physics');
    await Promise.all(['n1', 'n2'].map((name) => this.addNode(name)));
    this.labId = await this.create('lab', this.size);
  }

  async stop() {
    this.release();
    for (const agent of this.agents.values()) agent.disconnect();
    await this.api?.stop();
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #startApi() {
    const at = (name) => join(this.#folder, name);
    const files = {
      secretFile: at('secret'),
      bootstrapFile: at('bootstrap.json'),
      backupFolder: at('backups'),
    };
    this.api = await startApi(this.#url, files);
    this.cluster = new TestCluster(this.api);
  }

  /** The operations that are under way are cut off. @param dump replaces the database */
  async restartApi(dump?: string) {
    const connected = [...this.agents.values()].filter(({ isConnected }) => isConnected);
    for (const agent of connected) agent.disconnect();
    await this.api.stop();
    if (dump) {
      this.#url = await this.postgres.createEmptyDatabase();
      await client('psql', '-X', '--quiet', '--file', dump, this.#url);
    }
    await this.#startApi();
    for (const agent of this.agents.values()) Object.assign(agent, { url: this.api.url });
    await Promise.all(connected.map((agent) => agent.connect()));
  }

  async dump(): Promise<string> {
    const file = join(this.#folder, 'dump.sql');
    await client('pg_dump', '--no-owner', '--file', file, this.#url);
    return file;
  }

  rest(method, path, body?) {
    return this.cluster.rest(this.api.admin.token, method, path, body);
  }

  ended({ id }) {
    const check = async () => {
      const operation = await this.rest('GET', `operations/${id}/wait`);
      return !UNFINISHED.state.in.includes(operation.state) && operation;
    };
    return until(`the end of operation ${id}`, check, WAIT_MS);
  }

  async succeeds(request) {
    const operation = await this.ended(await request);
    expect(operation).toMatchObject({ state: 'succeeded', error: null });
    return operation;
  }

  idle() {
    const check = async () => (await this.db.operation.count({ where: UNFINISHED })) === 0;
    return until('the end of all operations', check, WAIT_MS);
  }

  /** Waits for a condition, and spares it the pauses of the loop that unparks slices. */
  unparking(what, condition) {
    const check = async () => {
      await this.api.app.get(UnparkLoop, { strict: false }).now();
      return condition();
    };
    return until(what, check, WAIT_MS);
  }

  /** Holds the lock of the loop that unparks slices, because a restore is refused while a plan of that loop runs. */
  async restoreNodes(names: string[]) {
    const session = this.api.app.get(LedgerSession, { strict: false });
    await until('the lock of the loop that unparks slices', () => session.tryLock('unpark'), WAIT_MS);
    await this.idle();
    for (const name of names)
      await this.succeeds(this.rest('POST', `nodes/${name}/restore`, { mode: 'return' }));
    await session.unlock('unpark');
  }

  async create(name, size) {
    const request = {
      name,
      tenant: 'physics',
      dvos: 'linux',
      accounts: 'shared',
      nodes: ['n1', 'n2'],
      ...size,
    };
    const { drvm, operation } = await this.rest('POST', 'drvms', request);
    await this.succeeds(operation);
    return drvm.id;
  }

  async primaryNode(): Promise<string> {
    const where = { drvmId: this.labId, isHome: true };
    return (await this.db.slice.findFirstOrThrow({ where, include: { node: true } })).node.name;
  }

  /** Calls of that method of the agents or containers wait from now on. @returns resolves at the first */
  hold(method: string, matches = (_params) => true): Promise<boolean> {
    this.#held = { method, matches, isReached: false, released: Promise.withResolvers() };
    return until(`a call of ${method}`, () => this.#held.isReached, WAIT_MS);
  }

  release() {
    this.#held?.released.resolve();
  }

  async #waitIfHeld(id, method, params) {
    if (id !== this.labId || method !== this.#held?.method || !this.#held.matches(params)) return;
    this.#held.isReached = true;
    await this.#held.released.promise;
  }

  killJobsOn(node: string) {
    for (const job of this.jobs) if (job.node === node) job.isKilled = true;
  }

  async addNode(name: string) {
    const agent = await this.cluster.node(name);
    this.agents.set(name, agent);
    const plain = agent.inventory();
    agent.inventory = () => ({ ...plain, traits: ['dvos:linux', 'pool:a'] });
    agent.containerCall = (...call) => this.#serve(agent, ...call);
    agent.callFiles = () => ({ inodes: [] });
    const homeOf = ({ home, homeEpoch }) => ({ index: home, epoch: homeEpoch });
    agent.statusOf = (id) => ({ home: homeOf(agent.specs.get(id)) });
    agent.describe = (id) => {
      const spec = agent.specs.get(id);
      if (!spec) return null;
      const wanted = agent.containers.get(id).state === 'stopped' ? 'stopped' : 'running';
      return { spec, index: spec.index, wanted, home: homeOf(spec), hasFiles: false, folder: `/data/${id}` };
    };
    agent.before = (method, id, params) => this.#observe(name, method, id, params);
    agent.emit('inventory', agent.inventory());
    await until(`the pool of ${name}`, () =>
      this.db.node.count({ where: { name, foundTraits: { has: 'pool:a' } } }),
    );
  }

  /** What a call to an agent does to the jobs and the file. */
  async #observe(node, method, id, params) {
    if (id !== this.labId) return;
    await this.#waitIfHeld(id, method, params);
    const agent = this.agents.get(node);
    const isRestart = method === 'drvm.start' && params.certificate !== agent.specs.get(id)?.certificate;
    const runs = agent.containers.get(id)?.state === 'running';
    if (runs && (isRestart || method === 'drvm.stop' || method === 'drvm.delete')) this.killJobsOn(node);
    if (method === 'drvm.suspend') for (const job of this.jobs) job.node = null;
    if (method === 'pool.deleteFolder') this.file = Buffer.alloc(0);
  }

  async #serve(agent, id, method, params, context) {
    if (agent.containers.get(id).state !== 'running')
      throw new DrvsError('ContainerUnreachable', 'it is stopped');
    await this.#waitIfHeld(id, method, params);
    const running = id === this.labId ? this.jobs.filter(({ node, isKilled }) => node && !isKilled) : [];
    switch (method) {
      case 'process.list':
        return running.map(rowOf);
      case 'process.migrate': {
        const job = this.jobs.find(({ job }) => job === params.pid);
        const from = job.node;
        requireReachable(this.agents.get(params.to));
        job.node = params.to;
        return { pid: params.pid, from, to: params.to, bytes: MIB, pauseMs: 1, totalMs: 1, rounds: 1 };
      }
      case 'home.move': {
        const { nodeName } = agent.specs.get(id).peers.find(({ index }) => index === params.to);
        requireReachable(this.agents.get(nodeName));
        const homeEpoch = agent.specs.get(id).homeEpoch + 1;
        return { home: params.to, homeEpoch, bytes: 0, files: 0, pauseMs: 0, totalMs: 0, rounds: 1 };
      }
      case 'job.planDrain':
        return drainPlanOf(running, params);
      case 'job.save':
        this.jobs.find(({ job }) => job === params.job).node = null;
        return { bytes: MIB };
      case 'job.resumeInPlace':
      case 'job.saved':
        return [];
      case 'job.offer':
        return { isNeeded: false, rooms: [] };
      case 'job.borrow':
        return {
          wanted: [],
          returned: params.loans.flatMap(({ job, recallInMs }) => (recallInMs ? job : [])),
        };
      case 'pool.usage':
        return { usedBytes: 0 };
      case 'job.export':
        return { jobs: 0, lost: [] };
      case 'job.import':
        return { held: 0 };
      case 'archive.beginExport':
        return { files: 1, bytes: this.file.length };
      case 'archive.read':
        return params.sequence > 0 ? { pieces: [] } : withBody({ pieces: [pieceOf(this.file)] }, this.file);
      case 'archive.beginImport':
        this.#imported = [];
        return {};
      case 'archive.write':
        this.#imported.push(Buffer.from(context.body));
        return {};
      case 'archive.commitImport':
        this.file = Buffer.concat(this.#imported);
        return {};
      case 'archive.checkImport':
      case 'archive.endExport':
        return {};
      default:
        throw new DrvsError('NotFound', `no ${method} here`);
    }
  }
}

function requireReachable(target: AgentPeer) {
  if (!target.isConnected) throw new DrvsError('MigrationFailed', 'the target does not respond');
}

async function client(name, ...args) {
  const { bin, env } = await preparePostgres();
  await promisify(execFile)(join(bin, name), args, { env: { ...process.env, ...env } });
}

function drainPlanOf(jobs, { node, saves, targets }) {
  const here = jobs.filter((job) => job.node === node);
  const fits = ({ hasRoom }) => hasRoom && targets.length > 0;
  const left = here.filter((job) => !fits(job));
  return {
    moves: here.filter(fits).map(({ job }) => ({ pid: job, to: targets[0] })),
    saves: saves ? left.map(({ job }) => ({ job, name: 'train', user: 'ana', pids: [job], bytes: MIB })) : [],
    waits: saves ? [] : left.map(({ job }) => ({ pid: job, reason: 'no room' })),
  };
}

const rowOf = ({ job, node }) => ({
  pid: job,
  job,
  ppid: 0,
  node,
  state: 'waiting',
  cpuMs: 0,
  memoryBytes: 64 * MIB,
  command: 'python3 train.py',
  endpoint: 0,
  startedAt: new Date(0).toISOString(),
  exitCode: null,
  signal: null,
});

const pieceOf = ({ length }) => ({
  entry: {
    path: 'a',
    kind: 'file',
    target: '',
    size: length,
    mode: 0o644,
    uid: 0,
    gid: 0,
    modifiedMs: 0,
    modifiedNanos: 0,
  },
  offset: 0,
  length,
});
