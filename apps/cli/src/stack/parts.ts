/** The parts of a stack on one machine: how each is started, asked for its health, and ended. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeView } from '@drvs/contracts';
import { SUSPEND_AT_SHUTDOWN_MS, SUSPEND_REQUEST_FILE } from '@drvs/contracts';
import { downloadVariables, TRANSFER_GC_FLAGS } from '@drvs/drvmm-core/host';
import { writeDurablyAsync } from '@drvs/drvmm-core/storage';
import { HttpConnections } from '../api/http-request.js';
import { backupPrograms } from './backup-programs.js';
import type { DataFolder, StackFile } from './data-folder.js';
import { exposureVariables } from './exposure.js';
import { localPowerSocket } from './local-power.js';
import { longestGuestStopMs, runningContainersOf, startedDrvmFolders } from './node-containers.js';
import {
  asUser,
  databaseUrl,
  findPostmaster,
  type PostgresProgram,
  postgresEnvironment,
  serverArguments,
} from './postgres.js';
import type { ProcessIdentity } from './process-identity.js';
import { programs } from './repository.js';
import { keepsContainers } from './suspension.js';

interface Launch {
  command: string;
  args: string[];
  env: NodeJS.ProcessEnv;
  uid?: number;
  gid?: number;
}

interface Health {
  isHealthy: boolean;
  detail: string;
}

export interface Part {
  name: string;
  /** Parts that must be healthy before this one is started. */
  after: readonly string[];
  stopSignal: NodeJS.Signals;
  stopGraceMs: number;
  launch(): Promise<Launch>;
  health(): Promise<Health>;
  /** One that runs already although nobody recorded it. */
  find?(): ProcessIdentity | null;
  /** What is to be done after its process is gone, when that left something running. */
  afterStop?(): Launch | null;
}

/** Containers get this long to end their guests and to flush their files. */
const STOP_CONTAINERS_GRACE_MS = 30_000;
export const AFTER_STOP_MS = STOP_CONTAINERS_GRACE_MS + SUSPEND_AT_SHUTDOWN_MS + 10_000;
const PROBE_MS = 3_000;
/** Each node's containers get ports of their own from here on. */
const CONTAINER_PORTS_FROM = 20_000;
const CONTAINER_PORTS_TO = 29_999;

/** Marks every process of a stack, so that `down` finds those that nobody recorded. */
export const STACK_MARK = 'DRVS_STACK';

export interface StackSettings {
  root: string;
  folder: DataFolder;
  stack: StackFile;
  postgres: PostgresProgram | null;
  hasPortal: boolean;
  /** DATABASE_URL, REDIS_URL, PORTAL_URL, DRVS_BASE_PATH, DRVS_TRUST_PROXY, DRVS_DEVICES, DRVS_CDI, LOG_LEVEL of who ran `up`. */
  env: Readonly<Record<string, string | undefined>>;
}

export const urlOf = (port: number): string => `http://127.0.0.1:${port}`;

export function partsOf(settings: StackSettings): Part[] {
  const { stack } = settings;
  const parts: Part[] = [];
  if (stack.database.kind === 'embedded') parts.push(postgresPart(settings, stack.database));
  parts.push(apiPart(settings));
  if (stack.gatewayPort !== undefined) parts.push(gatewayPart(settings, stack.gatewayPort));
  if (settings.hasPortal && stack.portalPort !== null) parts.push(portalPart(settings, stack.portalPort));
  const nodes = new NodeStates(settings);
  stack.nodes.forEach((node, index) => {
    parts.push(agentPart(settings, node, index, nodes));
  });
  return parts;
}

/** Node programs get no variables of ours but those that are meant for them. */
function environment(settings: StackSettings, more: Record<string, string | undefined>): NodeJS.ProcessEnv {
  const kept = [
    'PATH',
    'HOME',
    'LANG',
    'TZ',
    'TMPDIR',
    'NODE_EXTRA_CA_CERTS',
    'NODE_COMPILE_CACHE',
    'LOG_LEVEL',
  ];
  const all: Record<string, string | undefined> = {
    ...Object.fromEntries(kept.map((name) => [name, settings.env[name]])),
    NODE_ENV: 'production',
    [STACK_MARK]: settings.folder.root,
    ...more,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

function postgresPart(settings: StackSettings, database: { folder: string; port: number }): Part {
  const { postgres, folder } = settings;
  return {
    name: 'postgres',
    after: [],
    // Fast shutdown: open sessions are rolled back, the log is flushed (postgres(1)).
    stopSignal: 'SIGINT',
    stopGraceMs: 60_000,
    async launch() {
      if (!postgres) throw new Error('the programs of PostgreSQL are not prepared');
      return {
        command: join(postgres.bin, 'postgres'),
        args: serverArguments(database.folder, database.port),
        env: { ...postgresEnvironment(postgres), LC_ALL: 'C', TZ: 'UTC', [STACK_MARK]: folder.root },
        ...asUser(postgres),
      };
    },
    async health() {
      const server = findPostmaster(database.folder);
      if (server === null) return { isHealthy: false, detail: 'it is not running' };
      return server.isReady
        ? {
            isHealthy: true,
            detail: `PostgreSQL ${postgres?.version ?? ''} on 127.0.0.1:${server.port}`,
          }
        : { isHealthy: false, detail: 'it is starting or recovering' };
    },
    find: () => findPostmaster(database.folder)?.process ?? null,
  };
}

/** `down` ends the containers without telling the API, so its database records them as running. */
const stoppedNodes = ({ stack, folder, env }: StackSettings): string[] =>
  stack.nodes
    .flatMap(({ name }) => (runningContainersOf(folder.node(name)).length === 0 ? name : []))
    .concat(env.DRVS_STOPPED_NODES || []);

function apiPart(settings: StackSettings): Part {
  const { stack, folder, root } = settings;
  return {
    name: 'api',
    after: stack.database.kind === 'embedded' ? ['postgres'] : [],
    stopSignal: 'SIGTERM',
    stopGraceMs: 15_000,
    async launch() {
      const url =
        stack.database.kind === 'embedded'
          ? await databaseUrl(folder.databasePasswordFile, stack.database.port)
          : settings.env.DATABASE_URL;
      return {
        command: process.execPath,
        args: [...TRANSFER_GC_FLAGS, programs(root).api],
        env: environment(settings, {
          DATABASE_URL: url,
          REDIS_URL: settings.env.REDIS_URL || undefined,
          PORT: String(stack.port),
          DRVS_BASE_PATH: settings.env.DRVS_BASE_PATH || undefined,
          DRVS_TRUST_PROXY: settings.env.DRVS_TRUST_PROXY || undefined,
          ...exposureVariables(stack.exposure, settings.env),
          DRVS_LINK_PORT: settings.env.DRVS_LINK_PORT,
          DRVS_GATEWAY: 'process',
          DRVS_GATEWAY_PORT: stack.gatewayPort?.toString(),
          DRVS_GATEWAY_LINK_PORT: settings.env.DRVS_GATEWAY_LINK_PORT,
          PORTAL_URL:
            settings.hasPortal && stack.portalPort !== null
              ? urlOf(stack.portalPort)
              : settings.env.PORTAL_URL || undefined,
          DRVS_DATA: folder.api,
          DRVS_BACKUP_FOLDER: folder.backups,
          ...(await backupPrograms(settings.env, settings.postgres)),
          DRVS_SECRET_FILE: folder.apiSecretFile,
          DRVS_BOOTSTRAP_FILE: folder.bootstrapFile,
          DRVS_LOCAL_POWER: localPowerSocket(folder),
          DRVS_STOPPED_NODES: stoppedNodes(settings).join(','),
        }),
      };
    },
    async health() {
      const ready = await probe(`${urlOf(stack.port)}/readyz`);
      if (ready.status === 200) return { isHealthy: true, detail: urlOf(stack.port) };
      return {
        isHealthy: false,
        detail: ready.status === null ? ready.text : `not ready: ${ready.text.slice(0, 300)}`,
      };
    },
  };
}

/** Buffers are then freed early and reused: transfers are half again as fast, in less memory. The packages set the same. */
const GATEWAY_FLAGS = ['--max-semi-space-size=1', '--initial-old-space-size=128'];
const GATEWAY_MALLOC = { MALLOC_MMAP_THRESHOLD_: '4000000', MALLOC_TRIM_THRESHOLD_: '64000000' };

/** It waits for the API by itself. */
function gatewayPart(settings: StackSettings, port: number): Part {
  const { stack, folder, root } = settings;
  return {
    name: 'gateway',
    after: [],
    stopSignal: 'SIGTERM',
    stopGraceMs: 5_000,
    launch: async () => ({
      command: process.execPath,
      args: [...GATEWAY_FLAGS, programs(root).gateway],
      env: environment(settings, {
        ...GATEWAY_MALLOC,
        DRVS_API_URL: urlOf(stack.port),
        DRVS_SECRET_FILE: folder.apiSecretFile,
      }),
    }),
    async health() {
      const { status, text } = await probe(`${urlOf(port)}/readyz`);
      if (status === 200) return { isHealthy: true, detail: `SSH, and applications on port ${port}` };
      return { isHealthy: false, detail: status === null ? text : 'it is not connected to the API' };
    },
  };
}

function portalPart(settings: StackSettings, port: number): Part {
  return {
    name: 'portal',
    after: [],
    stopSignal: 'SIGTERM',
    stopGraceMs: 5_000,
    async launch() {
      return {
        command: process.execPath,
        args: [programs(settings.root).portal],
        env: environment(settings, {
          PORT: String(port),
          HOSTNAME: '127.0.0.1',
          API_URL: urlOf(settings.stack.port),
          NEXT_TELEMETRY_DISABLED: '1',
          KEEP_ALIVE_TIMEOUT: '65000',
        }),
      };
    },
    async health() {
      const { status, text } = await probe(`${urlOf(port)}${settings.env.DRVS_BASE_PATH ?? ''}/`);
      if (status !== null && status < 500)
        return { isHealthy: true, detail: `behind the API, on 127.0.0.1:${port}` };
      return { isHealthy: false, detail: status === null ? text : `it responds with status ${status}` };
    },
  };
}

function agentPart(
  settings: StackSettings,
  node: StackFile['nodes'][number],
  index: number,
  nodes: NodeStates,
): Part {
  const { folder, root, stack } = settings;
  const data = folder.node(node.name);
  const width = Math.floor((CONTAINER_PORTS_TO - CONTAINER_PORTS_FROM + 1) / stack.nodes.length);
  const from = CONTAINER_PORTS_FROM + index * width;
  let launchedAtMs = 0;
  const env = (token?: string): NodeJS.ProcessEnv =>
    environment(settings, {
      ...downloadVariables(settings.env),
      DRVS_API_URL: urlOf(stack.port),
      DRVS_NODE_NAME: node.name,
      DRVS_DATA: data,
      DRVS_ENROL_TOKEN: token,
      DRVS_OFFER_CPU: String(node.cpuMilli / 1000),
      DRVS_OFFER_MEMORY_MIB: String(node.memoryMiB),
      DRVS_OFFER_DISK_GIB: String(node.diskGiB),
      DRVS_POOL: folder.pool,
      DRVS_HOST: '127.0.0.1',
      DRVS_PORTS: `${from}-${from + width - 1}`,
      DRVS_LOG_LEVEL: settings.env.LOG_LEVEL,
      DRVS_CDI: settings.env.DRVS_CDI,
      DRVS_DEVICES: settings.env.DRVS_DEVICES,
      DRVS_HEALTH_COMMAND: settings.env.DRVS_HEALTH_COMMAND,
      DRVS_REBOOT: settings.env.DRVS_REBOOT,
      DRVS_BOOT_ID_FILE: settings.env.DRVS_BOOT_ID_FILE,
      DRVS_PROLOG: settings.env.DRVS_PROLOG,
      DRVS_EPILOG: settings.env.DRVS_EPILOG,
    });
  return {
    name: node.name,
    after: ['api'],
    // Ends its containers first; SIGTERM would leave them to the next agent.
    stopSignal: 'SIGUSR2',
    get stopGraceMs() {
      const isSuspending = existsSync(join(data, SUSPEND_REQUEST_FILE));
      return (
        STOP_CONTAINERS_GRACE_MS + longestGuestStopMs(data) + (isSuspending ? SUSPEND_AT_SHUTDOWN_MS : 0)
      );
    },
    async launch() {
      launchedAtMs = Date.now();
      const isEnrolled = existsSync(join(data, 'credential.json'));
      return {
        command: process.execPath,
        args: [programs(root).agent, 'run'],
        env: env(isEnrolled ? undefined : await enrolmentToken(settings)),
      };
    },
    async health() {
      return nodes.of(node.name, launchedAtMs);
    },
    // An agent that was killed, or asked to end before it listened, leaves its containers running.
    afterStop: () =>
      startedDrvmFolders(data).length > 0 && !keepsContainers(data)
        ? { command: process.execPath, args: [programs(root).agent, 'stop-containers'], env: env() }
        : null,
  };
}

/** What the API says of the nodes, asked once for all agents. */
class NodeStates {
  #askedAt = Number.NEGATIVE_INFINITY;
  #response: Promise<Map<string, NodeView> | string> = Promise.resolve('not checked yet');

  constructor(readonly settings: StackSettings) {}

  /** @param launchedAtMs of its agent; the API shows a node as up for a while before that has connected */
  async of(name: string, launchedAtMs: number): Promise<Health> {
    // Half a second old is new enough, and keeps many agents from asking one after another.
    if (performance.now() - this.#askedAt > 500) {
      this.#askedAt = performance.now();
      this.#response = this.#ask();
    }
    const states = await this.#response;
    if (typeof states === 'string') return { isHealthy: false, detail: states };
    const node = states.get(name);
    if (node === undefined) return { isHealthy: false, detail: 'it has not joined yet' };
    const { state, probation, lastSeenAt } = node;
    if (lastSeenAt !== null && Date.parse(lastSeenAt) < launchedAtMs)
      return { isHealthy: false, detail: 'it has not rejoined yet' };
    if (state === 'up' && probation === 'pending')
      return { isHealthy: false, detail: 'its burn-in check is in progress' };
    if (state === 'up' && probation === 'failed')
      return { isHealthy: true, detail: `up, but its check failed: see drvs node check ${name}` };
    return state === 'down' || state === 'off'
      ? {
          isHealthy: false,
          detail: state === 'down' ? 'the API receives no heartbeats from it' : 'it has not rejoined yet',
        }
      : { isHealthy: true, detail: state === 'up' ? 'up' : `up (${state})` };
  }

  async #ask(): Promise<Map<string, NodeView> | string> {
    const token = await adminToken(this.settings.folder);
    if (token === null) return 'there is no administrator token yet';
    const { status, text } = await probe(`${urlOf(this.settings.stack.port)}/api/v1/nodes?limit=500`, token);
    if (status === 401)
      return 'its state cannot be queried: the token in secrets/admin-token is revoked or expired';
    if (status !== 200) return `its state cannot be queried: ${status ?? text}`;
    const page = JSON.parse(text) as { items: NodeView[] };
    return new Map(page.items.map((node) => [node.name, node]));
  }
}

export interface Bootstrap {
  user: string;
  /** Taken out once it was shown. */
  password?: string;
  token: string;
}

export async function readBootstrap(folder: DataFolder): Promise<Bootstrap | null> {
  const text = await readFile(folder.bootstrapFile, 'utf8').catch(() => null);
  return text === null ? null : (JSON.parse(text) as Bootstrap);
}

/** The token with which the stack itself asks the API; of the first start, or given by DRVS_TOKEN. */
export async function adminToken(folder: DataFolder): Promise<string | null> {
  const given = await readFile(folder.adminTokenFile, 'utf8').catch(() => null);
  return given?.trim() || ((await readBootstrap(folder))?.token ?? null);
}

export const setAdminToken = (folder: DataFolder, token: string): Promise<void> =>
  writeDurablyAsync(folder.adminTokenFile, token);

async function enrolmentToken({ folder, stack }: StackSettings): Promise<string> {
  const token = await adminToken(folder);
  if (token === null) {
    throw new Error(
      'the database has users already, and there is no administrator token here to enrol the node with; ' +
        'set DRVS_TOKEN to a token with the role supra-admin',
    );
  }
  const { status, text } = await probe(`${urlOf(stack.port)}/api/v1/nodes/enroll-tokens`, token, '{}');
  if (status === null) throw new Error(`no enrolment token from the API: ${text}`);
  if (status >= 300) throw new Error(`no enrolment token: status ${status}: ${text}`);
  return (JSON.parse(text) as { token: string }).token;
}

const connections = new HttpConnections();

/** @param body JSON to post */
async function probe(
  url: string,
  token?: string,
  body?: string,
): Promise<{ status: number | null; text: string }> {
  const signal = AbortSignal.timeout(PROBE_MS);
  try {
    const response = await connections.request(new URL(url), {
      method: body ? 'POST' : 'GET',
      headers: {
        ...(token && { authorization: `Bearer ${token}` }),
        ...(body && { 'content-type': 'application/json' }),
      },
      body,
      signal,
    });
    return { status: response.statusCode!, text: (await response.setEncoding('utf8').toArray()).join('') };
  } catch (error) {
    if (signal.aborted) return { status: null, text: 'it is not responding' };
    const { code, name } = error as NodeJS.ErrnoException;
    return { status: null, text: code === 'ECONNREFUSED' ? 'it is not listening yet' : (code ?? name) };
  }
}
