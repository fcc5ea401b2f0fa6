// The stack and the DRVM `lab` that the groups of linux-cluster.test.ts share. Each group ends the tasks that it starts.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { signalTask, startLinuxStack, startTask } from '../../support/linux-stack.js';
import { writeMockGpus } from '../../support/mock-gpu.js';
import { eventually, type Stack, words } from '../../support/stack.js';

/** The first linux DRVM and the first migration may fetch programs. */
export const SLOW_MS = 600_000;
export const NODES = ['node1', 'node2', 'node3', 'node4'];

export let stack: Stack;
const children: ChildProcess[] = [];

export function setUpStack(nodes = NODES.length) {
  let cdi: string;
  beforeAll(async () => {
    cdi = mkdtempSync('/tmp/drvs-cdi-');
    writeMockGpus(cdi);
    stack = await startLinuxStack(nodes, { DRVS_CDI: cdi });
  }, SLOW_MS);
  afterAll(async () => {
    for (const child of children) child.kill('SIGKILL');
    await stack?.stop();
    rmSync(cdi, { recursive: true });
  }, SLOW_MS);
}

/** node1 is its primary. */
export function setUpLab() {
  const create = 'drvm create lab --tenant fisica --dvos linux --accounts shared --nodes node1,node2,node3';
  beforeAll(() => stack.json(...words(`${create} --cpu 1.2 --memory 900Mi`)), SLOW_MS);
}

export const until = (what, condition) => eventually(what, condition, SLOW_MS / 2);
export const drvm = async () => (await stack.rest('GET', 'drvms/lab')).body;
export const primaryNode = async () => (await drvm()).nodes.find(({ isHome }) => isHome).node;
export const otherNodes = async () =>
  (await drvm()).nodes.filter(({ isHome }) => !isHome).map(({ node }) => node);
export const tasks = () => stack.list('drvms/lab/processes');
export const untilNoTasks = () => until('no task is left', async () => (await tasks()).length === 0);
export const start = (script: string, more = {}) => startTask(stack, 'lab', ['sh', '-c', script], more);
export const sh = (script: string) => stack.drvs('run', '--node', 'node1', 'lab', 'sh', '-ec', script);
export const succeeded = (stdout: string) => ({ code: 0, stdout, stderr: '' });
export const prints = (pid: number, text: string) =>
  until(`task ${pid} prints ${text}`, async () => (await stack.printed('lab', pid)).includes(text));

export const exitOf = (pid: number) =>
  until(`task ${pid} ends`, async () => {
    const { status, body } = await stack.rest('GET', `drvms/lab/processes/${pid}/wait`);
    return status === 200 && body;
  });

export async function kill(pid: number) {
  await signalTask(stack, 'lab', pid, 'KILL');
  expect(await exitOf(pid)).toMatchObject({ exitCode: 137, reason: null });
}

/** A command that keeps running, with what it has printed so far. */
export function spawn(args: string[], env = {}) {
  const child = stack.spawn(args, env);
  children.push(child);
  const command = { child, stdout: '', stderr: '', code: once(child, 'close').then(([code]) => code) };
  // A command that ends early fails its test by its exit code.
  child.stdin.on('error', () => {});
  for (const stream of ['stdout', 'stderr'])
    child[stream].setEncoding('utf8').on('data', (text) => {
      command[stream] += text;
    });
  return command;
}

export async function untilWhole() {
  for (const { node } of (await drvm()).nodes)
    await until(
      `${node} runs tasks`,
      async () => (await exitOf((await start('true', { node })).pid)).exitCode === 0,
    );
  await until('it runs', async () => (await drvm()).state === 'running');
}
