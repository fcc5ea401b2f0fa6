import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  lchownSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { DrvsError, NodeKind, valueOr } from '@drvs/contracts';
import { StateFile, writeDurably } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { claimForVersion } from './folder-version.js';
import { AGENT_VERSION } from './version.js';

const KINDS_FILE = 'kinds.json';

/** What enrolment gave; kept with mode 0600. */
export const Credential = z.object({
  nodeId: z.string(),
  nodeName: z.string(),
  credential: z.string(),
  /** Of the API's authority, where it is pinned. */
  fingerprint: z.string().optional(),
});
export type Credential = z.infer<typeof Credential>;

/**
 * The agent's folder, held by one agent at a time.
 *
 *     credential.json   node id, credential, and the fingerprint of the API's authority
 *     agent.json        the process that holds the folder
 *     version.json      the latest version that has used the folder
 *     events.jsonl      events that wait for the API
 *     drvms/            one folder per DRVM
 *     modules/          instrumented programs
 *     cluster.json      what makes this agent a member among those of the cluster
 *     roster/           who belongs to the cluster, and the Raft log of a voter
 *     kinds.json        the kinds of DVOS that the node offers, for `join` to print
 *     devices.json      files of devices that containers own now, and whose they were before
 */
export class DataFolder {
  private constructor(
    /** Absolute, links resolved: containers are found by it. */
    readonly path: string,
    private readonly lock: Server,
  ) {}

  /** @throws DrvsError StateConflict when another agent holds it, or it belongs to another release. */
  static async open(path: string): Promise<DataFolder> {
    try {
      mkdirSync(path, { recursive: true, mode: 0o711 });
    } catch (error) {
      throw new DrvsError('InvalidInput', `the data folder cannot be created: ${(error as Error).message}`, {
        field: 'DRVS_DATA',
        hint: 'Name a folder that this user can write.',
      });
    }
    const resolved = realpathSync(path);
    const lock = await takeLock(resolved);
    claimForVersion(resolved, AGENT_VERSION);
    chmodSync(resolved, 0o711);
    writeDurably(
      join(resolved, 'agent.json'),
      JSON.stringify({ pid: process.pid, startedAt: new Date().toISOString() }),
      { mode: 0o644 },
    );
    return new DataFolder(resolved, lock);
  }

  get drvms(): string {
    return join(this.path, 'drvms');
  }

  /** Of this agent among all agents of the host: names its part of the control groups. */
  scope(nodeName: string): string {
    return `${nodeName}-${hashOf(this.path).slice(0, 8)}`;
  }

  credential(): Credential | null {
    return readCredential(this.path);
  }

  setCredential(credential: Credential): void {
    writeCredential(this.path, credential);
  }

  setKinds(kinds: readonly NodeKind[]): void {
    const path = join(this.path, KINDS_FILE);
    writeFileSync(`${path}.part`, JSON.stringify(kinds));
    renameSync(`${path}.part`, path);
  }

  async close(): Promise<void> {
    await new Promise((resolve) => this.lock.close(resolve));
  }
}

/** Needs no lock: `drvs-agent join` reads and replaces it while an agent runs. */
export function readCredential(folder: string): Credential | null {
  const path = join(folder, 'credential.json');
  // An operator removes the file to enrol the node again.
  return existsSync(path) ? StateFile.json(path, Credential).read() : null;
}

export function writeCredential(folder: string, credential: Credential): void {
  const path = join(folder, 'credential.json');
  StateFile.json(path, Credential).write(JSON.stringify(credential));
  // For an agent without root, when root has written them.
  const { uid, gid } = statSync(folder);
  if (process.getuid?.() !== 0 || uid === 0) return;
  for (const file of [path, `${path}.copy`].filter((name) => existsSync(name))) lchownSync(file, uid, gid);
}

const hashOf = (path: string): string => createHash('sha256').update(path).digest('hex');

/**
 * The lock is a socket in Linux's abstract namespace (unix(7)): it is taken in one step, leaves no file behind, and is
 * gone with the process that holds it, however that ends.
 */
async function takeLock(path: string): Promise<Server> {
  const server = createServer((socket) => socket.destroy()).listen({ path: `\0drvs-agent-${hashOf(path)}` });
  await once(server, 'listening').catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EADDRINUSE') throw error;
    throw new DrvsError('StateConflict', `another agent${holder(path)} uses the data folder ${path}`, {
      hint: 'Stop that agent, or give this one another folder with DRVS_DATA.',
    });
  });
  // A failed accept must not end the agent.
  return server.on('error', () => {}).unref();
}

function holder(path: string): string {
  const read = () => JSON.parse(readFileSync(join(path, 'agent.json'), 'utf8')) as { pid: number };
  return valueOr(() => ` (process ${read().pid})`, '');
}

/** As the agent of this folder last saw them. None if it is of an earlier release, or could not write. */
export function readKinds(folder: string): NodeKind[] {
  const path = join(folder, KINDS_FILE);
  return existsSync(path) ? NodeKind.array().parse(JSON.parse(readFileSync(path, 'utf8'))) : [];
}
