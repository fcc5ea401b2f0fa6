// What the groups of people.test.ts share. Each test ends the tasks and jobs that it starts.
import { expect } from '@jest/globals';
import { eventually, words } from '../../support/stack.js';
import { rest, stack, tokens } from '../interactive/site.js';

export const until = (what, condition) => eventually(what, condition, 90_000);
export const drvs = (line) => stack.json(...words(line));

/** Runs the CLI as a person. */
export const cli = (user, ...args) => stack.drvsAs(tokens[user], ...args);

/** @returns the message and hint of a request that must be forbidden */
export async function refusalOf(user, method, path, sent?) {
  const { status, body } = await stack.rest(method, path, sent, tokens[user]);
  expect([path, status]).toEqual([path, 403]);
  return `${body.detail}\n${body.hint}`;
}

export const start = (user, script, more = {}) =>
  rest('POST', 'drvms/lab/processes', { program: 'bash', args: ['-c', script], ...more }, user);

export const ended = (pid) =>
  until(`task ${pid} ends`, async () => {
    const { status, body } = await stack.rest('GET', `drvms/lab/processes/${pid}/wait`);
    return status === 200 && body;
  });

/** @returns the output and errors of a script */
export async function sh(user, script, more = {}) {
  const { pid } = await start(user, `exec 2>&1; ${script}`, more);
  await ended(pid);
  return printed(user, pid);
}

export async function printed(user, pid) {
  const { stdout, stderr } = await cli(user, 'logs', 'lab', String(pid));
  return stdout + stderr;
}

export const eventuallyPrints = (user, script, expected) =>
  until(script, async () => {
    expect(await sh(user, script)).toMatch(expected);
    return true;
  });

export const gate = (name) => `until [ -e /home/shared/${name}.open ]; do sleep 0.1; done`;
export const open = (name) => sh('ana', `touch /home/shared/${name}.open`);

export const submit = async (user, options, commands) =>
  (await rest('POST', 'drvms/lab/jobs', { script: `#!/bin/bash\n#SBATCH ${options}\n${commands}\n` }, user))
    .number;

export const outputOf = async (user, id) =>
  (await rest('GET', `drvms/lab/jobs/${id}/output`, undefined, user)).text;

export const untilJob = (id, fields) =>
  until(`job ${id}`, async () => {
    const job = await rest('GET', `drvms/lab/jobs/${id}`);
    expect(job).toEqual({ ...job, ...fields });
    return job;
  });

export const untilOutput = (user, id, expected) =>
  until(`the output of job ${id}`, async () => {
    expect(await outputOf(user, id)).toMatch(expected);
    return true;
  });

export const taskOf = async (id) => (await stack.list('drvms/lab/processes')).find(({ job }) => job === id);

export async function move({ pid, node }) {
  await drvs(`migrate lab ${pid} --to ${node === 'node1' ? 'node2' : 'node1'}`);
}
