// What the groups of jobs.test.ts share. Each test leaves the queue empty.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { operate, succeed } from '../../support/drvm-files.js';
import { words } from '../../support/stack.js';
import { drvm, SLOW_MS, spawn, stack, until } from '../linux-cluster/lab.js';

export let home: string;

export function setUpQueue(size) {
  beforeAll(async () => {
    await succeed(stack, 'drvms', {
      name: 'lab',
      tenant: 'fisica',
      dvos: 'linux',
      accounts: 'shared',
      ...size,
    });
    home = `${stack.data}/pool/drvms/${(await drvm()).id}/home`;
  }, SLOW_MS);
  afterAll(() => operate(stack, 'DELETE', 'drvms/lab'), SLOW_MS);
}

export const bash = (script) => stack.drvs('run', 'lab', 'bash', '-c', script);
export const read = (name) => (existsSync(`${home}/${name}`) ? readFileSync(`${home}/${name}`, 'utf8') : '');
export const outputOf = (id) => read(`slurm-${id}.out`);
export const activeJobs = async () => (await stack.rest('GET', 'drvms/lab/jobs?phase=active')).body.items;
export const untilEmpty = () => until('the queue is empty', async () => (await activeJobs()).length === 0);
export const control = (id, action) => stack.rest('POST', `drvms/lab/jobs/${id}/control`, { action });

/** A script waits at `gate(name)` until `open(name)`. */
export const gate = (name) => `until [ -e /home/${name}.open ]; do sleep 0.2; done`;
export const open = (name) => writeFileSync(`${home}/${name}.open`, '');

export async function submit(options: string, commands: string) {
  const script = `#!/bin/bash\n#SBATCH ${options}\n${commands}\n`;
  const { status, body } = await stack.rest('POST', 'drvms/lab/jobs', { script });
  expect({ status, problem: status === 201 || body }).toEqual({ status: 201, problem: true });
  return body.number;
}

/** Waits until the job has these fields. */
export const untilJob = (id, fields) =>
  until(`job ${id} has ${JSON.stringify(fields)}`, async () => {
    const { body } = await stack.rest('GET', `drvms/lab/jobs/${id}`);
    if (Object.entries(fields).every(([name, value]) => String(body[name]) === String(value))) return body;
    throw new Error(`${JSON.stringify(body)}\n${outputOf(id)}`);
  });

export const untilPrinted = (id, text) =>
  until(`job ${id} prints ${text}`, async () => {
    if (outputOf(id).includes(text)) return true;
    throw new Error(outputOf(id));
  });

export async function completed(id) {
  await untilJob(id, { state: 'COMPLETED' });
  return outputOf(id);
}

/** Creates a person. @returns a function that runs the CLI as that person */
export async function signIn(name) {
  const { password } = await stack.json(
    ...words(`user create ${name} --tenant fisica --role tenant-admin --email ${name}@example.org`),
  );
  const drvs = async (args, input = '') => {
    const command = spawn(args, { DRVS_CONFIG: `${stack.data}/${name}.json` });
    command.child.stdin.end(input);
    expect({ code: await command.code, stderr: command.stderr }).toEqual({ code: 0, stderr: '' });
  };
  await drvs(['login', stack.url, '--user', name, '--password-stdin'], password);
  return drvs;
}
