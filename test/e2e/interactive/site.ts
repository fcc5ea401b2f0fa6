// Two nodes, the DRVM `lab` of the member ana, and her colleague beto. Each has an SSH key.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { startLinuxStack } from '../../support/linux-stack.js';
import { memberToken } from '../../support/member-token.js';
import { eventually, type Stack, words } from '../../support/stack.js';

export const SLOW_MS = 600_000;
export const WAIT_MS = 180_000;
export let stack: Stack;
export let folder: string;
export const tokens: Record<string, string> = {};
export const passwords: Record<string, string> = {};
const children = new Set<ReturnType<typeof spawn>>();

export async function rest(method, path, body?, user?) {
  const response = await stack.rest(method, path, body, tokens[user]);
  if (response.status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(response.body)}`);
  return response.body;
}

/** A shell line on the person's own computer, whose OpenSSH knows the host `drvs`. */
export function begin(line, user = 'ana') {
  const options = `-F config -i ${user}.key`;
  const clients = ['ssh', 'scp', 'sftp'].map((name) => `${name}() { command ${name} ${options} "$@"; }`);
  const env = { PATH: process.env.PATH, HOME: folder, TERM: 'xterm', RSYNC_RSH: `ssh ${options}` };
  const child = spawn('bash', ['-eo', 'pipefail', '-c', [...clients, line].join('\n')], {
    cwd: folder,
    env,
    detached: true,
  });
  const seen = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'])
    child[name].on('data', (text) => {
      seen[name] += text;
    });
  // `shows` and `ended` report a command that has ended early.
  child.stdin.on('error', () => {});
  children.add(child);
  const ended = once(child, 'close').then(([code]) => {
    children.delete(child);
    return { code, ...seen };
  });
  return {
    ended,
    type: (keys) => child.stdin.write(keys),
    close: () => child.stdin.end(),
    kill: () => process.kill(-child.pid),
    /** Ends it unless it has ended. */
    stop: () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid);
      return ended;
    },
    shows: (text) =>
      eventually(text, async () => seen.stdout.includes(text) || !children.has(child), WAIT_MS).finally(() =>
        expect(seen).toEqual({ ...seen, stdout: expect.stringContaining(text) }),
      ),
  };
}

export function attempt(line, user?) {
  const { close, ended } = begin(line, user);
  close();
  return ended;
}

export async function run(line, user?) {
  const { stdout, ...rest } = await attempt(line, user);
  expect(rest).toEqual({ code: 0, stderr: '' });
  return stdout;
}

export async function signInAs(name, password, role?) {
  passwords[name] = password;
  tokens[name] = await memberToken(stack, name, password, role);
  expect(tokens[name]).toBeDefined();
}

export async function addPerson(name, type = 'ed25519', more = {}) {
  const user = { name, tenant: 'fisica', role: 'member', ...more };
  await signInAs(name, (await rest('POST', 'users', user)).password, user.role);
  const key = await run(
    `rm -f ${name}.key; ssh-keygen -q -t ${type} -N '' -f ${name}.key; cat ${name}.key.pub`,
  );
  return rest('POST', 'ssh/keys', { key }, name);
}

const ANAS_LAB =
  'drvm create lab --tenant fisica --owner ana --dvos linux --cpu 1.5 --memory 1Gi --nodes 1 --on-demand';

export function setUpSite(create = ANAS_LAB, start = () => startLinuxStack(2, { DRVS_SSH_PORT: '0' })) {
  beforeAll(async () => {
    stack = await start();
    folder = join(stack.data, '../laptop');
    mkdirSync(folder);
    const { port, hostKey } = await rest('GET', 'ssh');
    writeFileSync(join(folder, 'known_hosts'), `[127.0.0.1]:${port} ${hostKey}\n`);
    const settings = [
      'HostName 127.0.0.1',
      `Port ${port}`,
      'UserKnownHostsFile known_hosts',
      'BatchMode yes',
      'IdentitiesOnly yes',
    ];
    writeFileSync(join(folder, 'config'), settings.join('\n'));
    for (const node of ['node1', 'node2']) await stack.json('node', 'inventory', node, 'set', 'cpu.ratio=12');
    await addPerson('ana');
    await addPerson('beto', 'rsa');
    if (create) await stack.json(...words(create));
  }, SLOW_MS);
  afterAll(async () => {
    for (const child of children) process.kill(-child.pid);
    await stack?.stop();
  }, SLOW_MS);
}
