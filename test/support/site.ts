import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { DrvmView, NodeView, OperationView, ProcessRow, QuarantinedCopy } from '@drvs/contracts';
import { tail } from '../../apps/cli/src/stack/log-file.js';
import { postgresEnvironment, preparePostgres } from '../../apps/cli/src/stack/postgres.js';
import { runCommand } from '../../apps/cli/src/testing/command-line.js';
import { ApiProcess } from './api-process.js';
import { startPostgres, type TestPostgres } from './postgres.js';
import { sql } from './sql.js';
import { eventually, ROOT } from './stack.js';

const run = promisify(execFile);
const AGENT = join(ROOT, 'apps/node-agent/dist/main.js');

export const soon = <T>(what: string, condition: () => Promise<T | null | undefined | false>) =>
  eventually(what, condition, 90_000).catch(({ message, cause }) => {
    throw new Error(`${message}: ${cause}`);
  });

/** An installation as on several hosts: PostgreSQL, the API and each agent are processes that nothing restarts. */
export class Site {
  readonly #agents = new Map<string, ChildProcess>();
  #pool = {};

  private constructor(
    readonly folder: string,
    readonly databaseUrl: string,
    readonly api: ApiProcess,
    readonly token: string,
    private readonly postgres: TestPostgres,
  ) {}

  /** With the tenant `physics`. */
  static async start(...nodes: string[]) {
    const folder = await mkdtemp(join(tmpdir(), 'drvs-site-'));
    await chmod(folder, 0o711);
    const postgres = await startPostgres();
    const databaseUrl = await postgres.createDatabase();
    const api = await ApiProcess.on(databaseUrl, folder);
    await api.start();
    const site = new Site(folder, databaseUrl, api, (await api.bootstrap()).token, postgres);
    await site.rest('PUT', 'settings/site.defaultDvos', { value: 'mol' });
    await site.rest('POST', 'tenants', { name: 'physics' });
    await site.rest('PUT', 'failures/settings', { mode: 'off' });
    await Promise.all(nodes.map((node) => site.startNode(node)));
    return site;
  }

  /** Gives the nodes that start from now on a storage pool, and room for a `linux` DRVM. */
  async addPool() {
    const pool = join(this.folder, 'pool');
    await mkdir(pool, { mode: 0o711 });
    await run(process.execPath, [AGENT, 'init-pool', pool]);
    this.#pool = { DRVS_POOL: pool, DRVS_OFFER_CPU: '2', DRVS_OFFER_MEMORY_MIB: '3072' };
  }

  async stop() {
    await this.api.kill();
    await Promise.all([...this.#agents.keys()].map((node) => this.stopNode(node)));
    await this.postgres.stop();
    await rm(this.folder, { recursive: true, force: true });
  }

  /** With a new enrolment token, which the agent uses if it needs one. @param wrapper a command that runs the agent */
  async startNode(node: string, more: Record<string, string> = {}, wrapper: string[] = []) {
    const { token } = await this.rest<{ token: string }>('POST', 'nodes/enroll-tokens', {});
    const env = { ...this.#environment(node), DRVS_ENROL_TOKEN: token, ...more };
    const since = Date.now();
    const [file, ...args] = [...wrapper, process.execPath, AGENT];
    this.#agents.set(
      node,
      spawn(file, args, { env, stdio: process.env.TEST_LOG_LEVEL ? 'inherit' : 'ignore' }),
    );
    await this.untilHeard([node], since);
  }

  /** Kills the agent; its containers keep running. */
  async killAgent(node: string) {
    const agent = this.#agents.get(node);
    if (agent?.kill('SIGKILL')) await once(agent, 'exit');
  }

  async stopNode(node: string) {
    await this.killAgent(node);
    await run(process.execPath, [AGENT, 'stop-containers'], { env: this.#environment(node) });
  }

  #environment(node: string) {
    return {
      PATH: process.env.PATH,
      NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
      DRVS_API_URL: this.api.url,
      DRVS_NODE_NAME: node,
      DRVS_DATA: join(this.folder, node),
      DRVS_OFFER_CPU: '1',
      DRVS_OFFER_MEMORY_MIB: '2048',
      DRVS_OFFER_DISK_GIB: '10',
      ...this.#pool,
    };
  }

  async untilHeard(nodes: string[], since = Date.now()) {
    for (const node of nodes) {
      await soon(`${node} reports`, async () => {
        const { lastSeenAt, probation } = await this.rest<NodeView>('GET', `nodes/${node}`);
        return Date.parse(lastSeenAt ?? '') > since && probation !== 'pending';
      });
    }
  }

  /** Until the DRVM has a replica in sync, and a quorum without any one node. */
  untilProtected(name: string) {
    return soon(`${name} is protected`, async () => (await this.drvm(name)).protection?.isProtected);
  }

  untilDown(node: string) {
    return soon(
      `${node} is down`,
      async () => (await this.rest<NodeView>('GET', `nodes/${node}`)).state === 'down',
    );
  }

  /** @returns what restores the dump, and runs a given statement on it, with the API stopped meanwhile */
  async dump() {
    const file = join(this.folder, 'dump.sql');
    const programs = await preparePostgres();
    const client = (name: string, args: string[]) =>
      run(join(programs.bin, name), args, { env: postgresEnvironment(programs) });
    await client('pg_dump', ['--file', file, this.databaseUrl]);
    return async (statement?: string) => {
      await this.api.kill();
      const { href: server } = new URL('/postgres', this.databaseUrl);
      const name = new URL(this.databaseUrl).pathname.slice(1);
      await client('psql', [
        '-c',
        `DROP DATABASE ${name} WITH (FORCE)`,
        '-c',
        `CREATE DATABASE ${name}`,
        server,
      ]);
      await client('psql', ['-v', 'ON_ERROR_STOP=1', '--file', file, this.databaseUrl]);
      if (statement) await sql(this.databaseUrl, statement);
      await this.api.start();
    };
  }

  /** As `dump`, but a copy of the database's files, whose restore leaves no trace in the database. */
  async copyDatabase() {
    const { href: server } = new URL('/postgres', this.databaseUrl);
    const name = new URL(this.databaseUrl).pathname.slice(1);
    const whileStopped = async (...statements: string[]) => {
      await this.api.kill();
      for (const statement of statements) await sql(server, statement);
      await this.api.start();
    };
    await whileStopped(
      `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = '${name}'`,
      `CREATE DATABASE ${name}_copy TEMPLATE ${name}`,
    );
    return () =>
      whileStopped(`DROP DATABASE ${name} WITH (FORCE)`, `ALTER DATABASE ${name}_copy RENAME TO ${name}`);
  }

  drvs(line: string) {
    return runCommand(line.split(' '), { DRVS_URL: this.api.url, DRVS_TOKEN: this.token });
  }

  /** @returns the command's output */
  async succeed(line: string) {
    const { code, stdout, stderr } = await this.drvs(line);
    if (code !== 0) throw new Error(`drvs ${line}: ${stderr}`);
    return String(stdout);
  }

  /** Text is sent and received as a file's contents, anything else as JSON. @throws Error with the problem */
  async rest<T>(method: string, path: string, body?: unknown, token = this.token): Promise<T> {
    const type = typeof body === 'string' ? 'application/octet-stream' : 'application/json';
    const response = await fetch(new URL(path, `${this.api.url}/api/v1/`), {
      method,
      headers: { authorization: `Bearer ${token}`, ...(body === undefined ? {} : { 'content-type': type }) },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return response.headers.get('content-type')?.includes('json') ? JSON.parse(text) : (text as T);
  }

  /** Starts an operation and waits until it has succeeded. */
  async operate(method: string, path: string, body?: unknown) {
    const started = await this.rest<{ id: string; operation?: { id: string } }>(method, path, body);
    const ended = await soon(`${method} ${path} ends`, async () => {
      const operation = await this.rest<OperationView>(
        'GET',
        `operations/${started.operation?.id ?? started.id}`,
      );
      return operation.state !== 'queued' && operation.state !== 'running' && operation;
    });
    if (ended.state !== 'succeeded') throw new Error(`${method} ${path}: ${JSON.stringify(ended.error)}`);
  }

  /** A DRVM whose file holds its name. */
  async create(name: string, nodes: string[], more = {}) {
    const size = { cpu: 0.2 * nodes.length, memoryMiB: 256 * nodes.length, diskGiB: nodes.length };
    await this.operate('POST', 'drvms', { name, tenant: 'physics', nodes, ...size, ...more });
    await this.write(name, name);
    return this.drvm(name);
  }

  drvm(name: string) {
    return this.rest<DrvmView>('GET', `drvms/${name}`);
  }

  folderOf(node: string, { id }: DrvmView) {
    return join(this.folder, node, 'drvms', id);
  }

  write(name: string, text: string) {
    return this.rest('PUT', `drvms/${name}/files/content?path=/thesis`, text);
  }

  /** The DRVM's file, once it runs. */
  read(name: string) {
    return soon(`${name} runs`, async () => {
      const drvm = await this.drvm(name);
      const logs = drvm.nodes.map(
        ({ node }) => `\n${node}: ${tail(join(this.folderOf(node, drvm), 'container.log'), 6)}`,
      );
      if (drvm.state !== 'running') throw new Error(`${drvm.state}: ${drvm.detail}${logs}`);
      return this.rest<string>('GET', `drvms/${name}/files/content?path=/thesis`);
    });
  }

  /** Starts a process that waits. @returns what tells whether it still lives */
  async sleeper(name: string, node?: string) {
    const path = `drvms/${name}/processes`;
    const { pid } = await this.rest<ProcessRow>('POST', path, {
      program: '/bin/sleep',
      args: ['3600'],
      node,
    });
    return async () =>
      (await this.rest<{ items: ProcessRow[] }>('GET', path)).items.some(
        (row) => row.pid === pid && row.state !== 'zombie',
      );
  }

  /** Waits until the quarantine holds exactly these, each as `drvm node reason`. */
  async untilQuarantined(...expected: string[]) {
    await soon(`quarantined: ${expected}`, async () => {
      const found = (await this.rest<QuarantinedCopy[]>('GET', 'quarantine')).map(
        ({ name, node, reason }) => `${name} ${node} ${reason}`,
      );
      if (found.join() !== expected.join()) throw new Error(`quarantined: ${found}`);
      return true;
    });
  }
}
