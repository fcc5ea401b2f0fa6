import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect } from '@jest/globals';
import { dataFolder } from '../../apps/cli/src/stack/data-folder.js';
import { endProcess } from '../../apps/cli/src/stack/process-identity.js';
import { liveProcessOf, readRunFile } from '../../apps/cli/src/stack/run-file.js';
import { COUNTER, expectSequence } from '../support/counter.js';
import { putFile } from '../support/drvm-files.js';
import { startTask } from '../support/linux-stack.js';
import { eventually, ROOT, type Stack, startStackFrom, words } from '../support/stack.js';
import { RELEASE_BUILD_TIMEOUT_MS, releaseCheckout } from './release.js';

export const NODES = ['node1', 'node2', 'node3'];
export const CLI_CONFIGURATION = '.config/drvs/config.json';

/** A stack with the department `physics` that a release starts before the tests of a block, and this code takes over. */
export class ReleaseStack {
  stack: Stack;
  checkout: string;

  /** @param environment more variables for the stack, which an earlier hook may fill in */
  constructor(
    readonly version: string,
    readonly nodes = NODES,
    readonly environment: Record<string, string> = {},
  ) {
    beforeAll(() => this.setUp(), RELEASE_BUILD_TIMEOUT_MS);
    afterAll(() => this.stack?.stop(), 120_000);
  }

  protected async setUp(): Promise<void> {
    this.checkout = await releaseCheckout(this.version);
    // 0.1.0 works only with a database in UTC.
    const variables = this.version === '0.1.0' ? { TZ: 'UTC' } : { DRVS_SSH_PORT: '0' };
    this.stack = await startStackFrom(
      this.checkout,
      ['--no-demo', '--no-portal', '--nodes', String(this.nodes.length)],
      { ...variables, ...this.environment },
    );
    await this.drvs('tenant create physics cpu=100');
    // On a busy host, the restart of an agent must not be taken for the loss of its node.
    await this.stack.rest('PUT', 'failures/settings', { mode: 'off' });
    for (const node of this.nodes) await this.drvs(`node inventory ${node} set cpu.ratio=48 disk.ratio=8`);
  }

  drvs = (line: string) => this.stack.json(...words(line));
  /** A request that must succeed. It costs far less than a command. @returns the response's body */
  rest = async (method: string, path: string, sent?: object, token?: string) => {
    const { status, body } = await this.stack.rest(method, path, sent, token);
    if (status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(body)}`);
    return body;
  };
  show = async (drvm: string) => (await this.stack.rest('GET', `drvms/${drvm}`)).body;
  row = async (drvm: string, pid: number) =>
    (await this.stack.rest('GET', `drvms/${drvm}/processes/${pid}`)).body;
  /** In the folder where commands run. */
  local = (name: string) => join(this.stack.data, '..', name);

  /** Runs `up` with this code. The configuration of the command line stays as the release wrote it. */
  async upWithCurrentCode(): Promise<void> {
    const path = this.local(CLI_CONFIGURATION);
    const released = await readFile(path);
    this.stack.switchTo(ROOT);
    await this.drvs(`up --detach --no-demo --no-portal --nodes ${this.nodes.length} --data data`);
    await writeFile(path, released);
  }

  /** The new supervisor adopts the agents, and starts this code in place of any that ends. Its gateway needs the new API. */
  async upgradeApi(): Promise<void> {
    await this.end('supervisor');
    await this.end('api');
    await this.upWithCurrentCode();
  }

  /** Ends the stack's supervisor, whose parts keep running, or one part, which a supervisor starts again. */
  async end(part: string): Promise<void> {
    const run = readRunFile(dataFolder(this.stack.data));
    if (part === 'supervisor') await endProcess(run.supervisor, 'SIGKILL', 60_000);
    else await endProcess(liveProcessOf(run, part), 'SIGTERM', 60_000);
  }

  async shell(drvm: string, script: string): Promise<string> {
    const { code, stdout, stderr } = await this.stack.drvs('run', drvm, '/bin/sh', '-c', `set -e; ${script}`);
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    return stdout;
  }

  async download(path: string): Promise<Buffer> {
    await this.drvs(`cp ${path} copy`);
    return readFile(this.local('copy'));
  }

  async expectFile(path: string, bytes: Buffer): Promise<void> {
    expect((await this.download(path)).equals(bytes)).toBe(true);
  }

  /** @returns the DRVM */
  untilReplicated = (drvm: string) =>
    eventually(
      `${drvm} has a replica in sync`,
      async () => {
        const view = await this.show(drvm);
        return (
          view.state === 'running' && view.nodes.some(({ isHome, isInStep }) => isInStep && !isHome) && view
        );
      },
      120_000,
    );

  untilBackedUp = (drvm: string, pid: number) =>
    eventually(
      `process ${pid} has a backup`,
      async () => (await this.row(drvm, pid)).replication.state === 'protected',
    );

  /** @returns its pid, once it has printed something */
  async start(drvm: string, script: string, { name = 'sh', ...options } = {}): Promise<number> {
    const { pid } = await startTask(this.stack, drvm, ['/bin/sh', '-c', script, name], options);
    await eventually(`process ${pid} of ${drvm} prints`, () => this.stack.printed(drvm, pid));
    return pid;
  }

  /** Creates /home/stop. @returns the output of the process, which must then succeed */
  async finish(drvm: string, pid: number): Promise<string> {
    await putFile(this.stack, drvm, '/home/stop', '');
    const { body } = await this.stack.rest('GET', `drvms/${drvm}/processes/${pid}/wait?timeoutSeconds=120`);
    expect(body).toMatchObject({ exitCode: 0 });
    return this.stack.printed(drvm, pid);
  }

  async startCounter(drvm: string, name: string, { before = '', ...options } = {}) {
    return { drvm, name, pid: await this.start(drvm, before + COUNTER, { name, ...options }) };
  }

  /** They still count, and no number is missing or repeated in their output or their files. */
  async finishCounters(counters: { drvm: string; name: string; pid: number }[]): Promise<void> {
    for (const { drvm, name, pid } of counters) {
      const before = await this.stack.printed(drvm, pid);
      await eventually(`${name} counts on`, async () => (await this.stack.printed(drvm, pid)) > before);
    }
    for (const { drvm, name, pid } of counters) {
      const printed = await this.finish(drvm, pid);
      expectSequence(printed);
      expect(String(await this.download(`${drvm}:/home/${name}`))).toBe(printed);
    }
  }
}
