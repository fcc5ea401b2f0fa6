// A stack with the vm DRVM `lab`.
import { randomUUID } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { putFile } from '../../support/drvm-files.js';
import { startLinuxStack, startTask } from '../../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../../support/requirements.js';
import { eventually, type Stack, words } from '../../support/stack.js';

export const SLOW_MS = 1_200_000;
export let stack: Stack;

export const drvs = (line) => stack.json(...words(line));
export const until = (what, condition) => eventually(what, condition, 600_000);
export const local = (name) => join(stack.data, '..', name);
export const guests = (drvm = 'lab') => stack.list(`drvms/${drvm}/guests`);
export const rows = () => stack.list('drvms/lab/processes');
export const show = async () => (await stack.rest('GET', 'drvms/lab')).body;
export const create = (options, name = 'lab') =>
  drvs(`drvm create ${name} --tenant fisica --dvos vm ${options}`);
export const untilRunning = () =>
  until(
    'the guests run',
    async () =>
      (await guests()).every(({ state, detail }) => state === 'running' && !detail) &&
      (await show()).state === 'running',
  );

export function describeOnNodes(title, nodes, define, { hasPortal = false } = {}) {
  describeWith('qemu')(title, () => {
    describeAsRoot(`on ${nodes} nodes`, () => {
      beforeAll(async () => {
        stack = await startLinuxStack(nodes, { DRVS_SSH_PORT: '0' }, hasPortal);
        for (let node = 1; node <= nodes; node++) await drvs(`node inventory node${node} set cpu.ratio=12`);
      }, SLOW_MS);
      afterAll(() => stack?.stop(), SLOW_MS);
      describe('of one pool', define);
    });
  });
}

export async function sh(script, guest = 'guest1', drvm = 'lab') {
  const { stdout, ...rest } = await stack.drvs('run', '--node', guest, drvm, 'sh', '-ec', script);
  expect(rest).toEqual({ ...rest, code: 0 });
  return stdout;
}

/** Runs a command that must succeed. @returns its first warning */
export async function warningOf(line) {
  const result = await stack.drvs(...words(line));
  expect(result).toEqual({ ...result, code: 0 });
  return /^warning: .*/m.exec(result.stderr)?.[0];
}

/** Returns once it has printed something. */
export async function start(script, more = {}) {
  const { pid } = await startTask(stack, 'lab', ['bash', '-ec', script], more);
  await until('it prints', () => stack.printed('lab', pid));
  return pid;
}

export const exitOf = (pid) =>
  until('it ends', async () => {
    const { status, body } = await stack.rest('GET', `drvms/lab/processes/${pid}/wait`);
    return status === 200 && body;
  });

/** Keeps checking and rewriting each page of its memory. @returns a function that ends it and checks every line */
export async function startWriter(mib, pauseSeconds = 0.2) {
  const end = `/home/${randomUUID()}`;
  const program = `$| = 1; vec($m, ${mib} * 262144, 32) = 0;
    for ($n = 1; ; $n++) {
      $last = -e "${end}";
      for (1 .. ${mib} * 256) { vec($m, $_ * 1024, 32) == ($n - 1) * $_ or die "page $_"; vec($m, $_ * 1024, 32) = $n * $_ }
      print "$n\\n"; exit 7 if $last; select undef, undef, undef, ${pauseSeconds};
    }`;
  const pid = await start(`exec perl -e '${program}'`);
  return async () => {
    await putFile(stack, 'lab', end, '');
    const exit = await exitOf(pid);
    const lines = (await stack.printed('lab', pid)).trim().split('\n');
    expect({ exit, lines }).toMatchObject({
      exit: { exitCode: 7 },
      lines: lines.map((_, at) => String(at + 1)),
    });
  };
}

/** The host pids of the jails of `lab`, by name. */
export async function jails() {
  const paths = globSync(`/run/drvs-vm/*/${(await show()).id}/jails/*.json`);
  return Object.fromEntries(
    paths.map((path) => [/(\w+)\.json/.exec(path)[1], JSON.parse(readFileSync(path, 'utf8')).pid]),
  );
}

export async function instance() {
  return JSON.parse(readFileSync(`${stack.data}/pool/drvms/${(await show()).id}/state/guests.json`, 'utf8'))
    .guests[0].instance;
}

export const killJail = async ({ name }) => process.kill((await jails())[name], 'SIGKILL');

export async function qemuPid() {
  const parent = (await jails())[(await instance()).qemu.name];
  const children = words(readFileSync(`/proc/${parent}/task/${parent}/children`, 'utf8').trim());
  return children.find((pid) => readFileSync(`/proc/${pid}/comm`, 'utf8').startsWith('qemu'));
}
