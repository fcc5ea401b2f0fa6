/** Demo data: a department and its DRVM. Where no node offers `linux`, that is a `mol` DRVM with a program that computes. */

import { createReadStream, existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Schema } from '@drvs/client';
import {
  type DrvmView,
  DrvsError,
  MIN_SLICE_CPU_MILLI,
  MIN_SLICE_MEMORY_MIB,
  type NodeKind,
  type NodeView,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import type { ApiClient } from '../api/client.js';
import { Uploads } from '../api/upload.js';
import { Failure } from '../failure.js';
import { assertSucceeded } from '../shell.js';
import { DEMO_LINUX_DRVM, makeDemoJobs } from './demo-jobs.js';

export const DEMO_TENANT = 'demo';
export const DEMO_DRVM = 'aula';
const DEMO_PROGRAM = 'primes';
/** Of each node: small enough for a laptop, and two slices of the smallest size are left for the visitor. */
const CPU_MILLI_EACH = Math.max(200, MIN_SLICE_CPU_MILLI);
/** A quarter of the node, up to what interpreters such as Ruby and CPython need side by side. */
const memoryMiBOf = ({ capacity }: NodeView): number =>
  Math.max(256, MIN_SLICE_MEMORY_MIB, Math.min(1_024, Math.floor(capacity.memoryMiB / 4)));
const DISK_GIB_EACH = 1;

const DEMO_ID = `${DEMO_TENANT}~${DEMO_DRVM}`;

const TRIALS_WITHIN_MS = 120_000;
const TRIALS_POLL_MS = 500;

type Progress = (text: string, fraction: number | null) => void;

/**
 * Makes what is missing of it.
 * @returns the name of its DRVM, and why that is `mol`, if it is
 */
export async function makeDemo(
  api: ApiClient,
  program: string,
  onProgress: Progress,
): Promise<{ drvm: string; whyMol?: string }> {
  onProgress(`department ${DEMO_TENANT}`, null);
  await api
    .post('/tenants', { body: { name: DEMO_TENANT, quota: {}, allowedDvos: ['linux', 'vm'] } })
    .catch(unlessItExists);
  const nodes = await api.list('/nodes');
  // The nodes of a local stack are alike.
  const linux = await linuxOf(api, nodes[0]!.name);
  if (linux.isOffered) {
    if ((await find(api, DEMO_LINUX_DRVM)) === null)
      await makeDemoJobs(api, DEMO_TENANT, nodes[0]!, onProgress);
    return { drvm: DEMO_LINUX_DRVM };
  }
  await makeMolDemo(api, nodes, program, onProgress);
  return { drvm: DEMO_DRVM, whyMol: linux.notes.join(' Also, ') };
}

/** Waits until the node has tried its programs. */
async function linuxOf(api: ApiClient, node: string): Promise<NodeKind> {
  for (const deadline = new Deadline(TRIALS_WITHIN_MS); ; await sleep(TRIALS_POLL_MS)) {
    const linux = (await api.get('/nodes/{node}', { node })).kinds!.find(({ kind }) => kind === 'linux')!;
    if (!linux.isPending || deadline.hasPassed) return linux;
  }
}

async function makeMolDemo(
  api: ApiClient,
  all: readonly NodeView[],
  program: string,
  onProgress: Progress,
): Promise<void> {
  const nodes = all.length;
  let drvm = await find(api);
  if (drvm === null) {
    const memoryMiBEach = Math.min(...all.map(memoryMiBOf));
    const created = await api.post('/drvms', {
      body: {
        name: DEMO_DRVM,
        tenant: DEMO_TENANT,
        dvos: 'mol',
        cpu: (CPU_MILLI_EACH * nodes) / 1000,
        memoryMiB: memoryMiBEach * nodes,
        diskGiB: DISK_GIB_EACH * nodes,
        nodes,
        policy: 'spread',
      },
    });
    const ended = await api.wait((created as Schema<'DrvmOperation'>).operation.id, {
      pollSeconds: 1,
      onProgress: ({ progress }) => onProgress(`DRVM ${DEMO_DRVM} over ${nodes} nodes`, progress),
    });
    assertSucceeded(ended);
    drvm = await find(api);
  }
  if (drvm === null) throw new Failure('NotFound', `the DRVM ${DEMO_DRVM} was created but no longer exists`);
  onProgress(`program ${DEMO_PROGRAM}`, null);
  await startProgram(api, program);
}

/** A stack that comes up again has its DRVM running again, and its program is started anew when it is not there. */
export async function keepDemo(api: ApiClient, program: string): Promise<void> {
  const drvm = await find(api);
  if (drvm?.dvos !== 'mol' || drvm.state !== 'running') return;
  const rows = await api.list('/drvms/{drvm}/processes', { drvm: DEMO_ID });
  if (!rows.some(({ command }) => command.includes(DEMO_PROGRAM))) await startProgram(api, program);
}

async function startProgram(api: ApiClient, program: string): Promise<{ pid: number; node: string }> {
  if (!existsSync(program)) throw new Failure('NotFound', `the demo program ${program} is not built`);
  const path = await new Uploads(api, DEMO_ID).add(() => createReadStream(program), '.wasm');
  return api.post('/drvms/{drvm}/processes', {
    drvm: DEMO_ID,
    body: { program: path, temporaryFiles: [path], name: DEMO_PROGRAM },
  });
}

async function find(api: ApiClient, name = DEMO_DRVM): Promise<DrvmView | null> {
  try {
    return await api.get('/drvms/{drvm}', { drvm: `${DEMO_TENANT}~${name}` });
  } catch (error) {
    if (error instanceof DrvsError && error.code === 'NotFound') return null;
    throw error;
  }
}

function unlessItExists(error: unknown): void {
  if (!(error instanceof DrvsError && error.code === 'AlreadyExists')) throw error;
}
