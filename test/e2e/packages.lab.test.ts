/** The npm packages, installed outside the checkout by an ordinary user. Needs `npm run build -- --all` and the npm registry. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { glob, lstat, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { MigrationResult, NodeView, ProcessRow } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { snapshotCheckout } from '../support/git-snapshot.js';
import { runUnderNodeWasi } from '../support/node-wasi.js';
import { OrdinaryUser } from '../support/ordinary-user.js';
import { freePort } from '../support/ports.js';
import { eventually, ROOT, words } from '../support/stack.js';

const execute = promisify(execFile);
const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8'));
/** The demo program prints a line after this many numbers. */
const PRIMES_STEP = 20_000_000;
/**
 * The two slow build steps, with their stamps. The git repository holds them, so that its build skips them as any second
 * build does: if the sources' hash is the stamp's. With TEST_COLD_BUILD=1 it holds only the sources.
 */
const BUILD_CACHE = [
  ...['.cache/build/portal', 'apps/portal/.next/standalone'],
  ...['.cache/build/guest-programs', 'libs/dvos/dist/guest'],
];

const CLIENT_PROGRAM = `
import { DrvsClient, NotFound } from '@drvs/client';
import { MeDocument } from '@drvs/client/graphql';
import '@drvs/client/node';

const drvs = new DrvsClient({ url: process.argv[2], token: process.argv[3] });
for await (const node of drvs.each('/api/v1/nodes')) console.log(node.name.toUpperCase());
console.log((await drvs.graphql(MeDocument)).me.role);
const missing = drvs.rest.GET('/api/v1/nodes/{node}', { params: { path: { node: 'node9' } } });
console.log(await missing.catch((error) => error instanceof NotFound && error.code));

export async function rejectedByTheCompiler() {
  // @ts-expect-error There is no such route.
  await drvs.rest.GET('/api/v1/nothing');
  // @ts-expect-error An operation has no such field.
  (await drvs.waitForOperation('id')).nothing;
}
`;

let user: OrdinaryUser;
let tarballs: { full: string; cli: string; client: string };

/** The command `drvs` of a package that is installed with `npm install --global`. */
class Installation {
  readonly prefix: string;
  readonly command: string;

  constructor(
    name: string,
    readonly env: Record<string, string> = {},
  ) {
    this.prefix = join(user.home, name);
    this.command = join(this.prefix, 'bin/drvs');
  }

  install = (source: string) => user.run(['npm', 'install', '--global', '--prefix', this.prefix, source]);
  run = (line: string, input?: string) => user.run([this.command, ...words(line)], { env: this.env, input });
  json = async <T>(line: string): Promise<T> => JSON.parse(await this.run(`${line} --json`));
  attempt = (line: string, env = {}) =>
    user.attempt([this.command, ...words(line)], { env: { ...this.env, ...env } });

  async up(): Promise<{ url: string; user: string; password: string; data: string }> {
    return this.json(`up --detach --nodes 2 --port ${await freePort()}`);
  }

  async purge(): Promise<void> {
    if (existsSync(this.command)) await this.run('down --purge --yes');
  }
}

/** Moves the demo program to the other node, and compares all that it has printed with a run under Node's own WASI. */
async function expectMigration(drvs: Installation): Promise<void> {
  const [{ pid, node }] = await drvs.json<[ProcessRow]>('ps aula');
  const to = node === 'node1' ? 'node2' : 'node1';
  expect(await drvs.json<MigrationResult>(`migrate aula ${pid} --to ${to}`)).toMatchObject({
    pid,
    from: node,
    to,
  });
  const lines = async () => (await drvs.run(`logs aula ${pid}`)).split('\n').slice(0, -1);
  const before = await lines();
  const after = await eventually(`it computes on ${to}`, async () => {
    const now = await lines();
    return now.length > before.length && now;
  });
  const primes = join(ROOT, 'libs/dvos/dist/guest/primes.wasm');
  const plain = await runUnderNodeWasi(primes, [after.length * PRIMES_STEP, PRIMES_STEP].map(String));
  expect(after).toEqual(String(plain.stdout).split('\n').slice(0, after.length));
}

async function expectPortal(url: string): Promise<void> {
  const page = await (await fetch(url)).text();
  const script = /src="(\/_next\/static\/[^"]+\.js)"/.exec(page)?.[1];
  for (const path of [script, '/api/v1/docs/swagger-ui-bundle.js']) {
    const response = await fetch(`${url}${path}`);
    expect([path, response.status, (await response.text()).length > 0]).toEqual([path, 200, true]);
  }
}

/** The same programs as the next patch release. */
async function repackAs(newer: string): Promise<string> {
  const folder = join(user.folder, 'newer');
  await mkdir(folder);
  await execute('tar', ['-xzf', tarballs.full, '-C', folder]);
  for await (const path of glob(join(folder, 'package/{.,dist/apps/*}/package.json')))
    await writeFile(path, JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), version: newer }));
  await execute('tar', ['-cf', `${folder}.tar`, '-C', folder, 'package']);
  return `${folder}.tar`;
}

beforeAll(async () => {
  user = await OrdinaryUser.create();
  const { stdout } = await execute(process.execPath, [join(ROOT, 'scripts/package/npm.mjs'), user.folder]);
  const [full, cli, client] = stdout.trim().split('\n') as [string, string, string];
  tarballs = { full, cli, client };
}, 120_000);
afterAll(() => user?.remove(), 120_000);

describe('the tarball, installed in a read-only folder', () => {
  let drvs: Installation;
  let started: Awaited<ReturnType<Installation['up']>>;

  beforeAll(async () => {
    drvs = new Installation('from tarball');
    await drvs.install(tarballs.full);
    await user.run(['chmod', '-R', 'a-w', drvs.prefix]);
    started = await drvs.up();
  }, 400_000);
  afterAll(() => drvs?.purge(), 120_000);

  it('takes at most 400 MB', async () => {
    expect(await user.megabytesIn(drvs.prefix)).toBeLessThanOrEqual(400);
  });

  it("serves the portal, and keeps its data in the user's data folder", async () => {
    await expectPortal(started.url);
    expect(started.data).toBe(join(user.home, '.local/share/drvs/stack'));
    expect(existsSync(join(started.data, 'stack.json'))).toBe(true);
  }, 60_000);

  it('runs and migrates a program', () => expectMigration(drvs), 120_000);

  it('refuses a base path that its portal was not built for', async () => {
    const { code, stderr } = await drvs.attempt('up --detach --data other', { DRVS_BASE_PATH: '/drvs' });
    expect([code, stderr]).toEqual([1, expect.stringContaining('built for the path /, not /drvs/')]);
    expect(existsSync(join(user.home, 'other'))).toBe(false);
  }, 30_000);

  it('serves the command line as a package that works alone', async () => {
    const address = `${started.url}/api/v1/downloads/drvs-cli.tgz`;
    const served = Buffer.from(await (await fetch(address)).arrayBuffer());
    expect(served.equals(await readFile(tarballs.cli))).toBe(true);
    const alone = new Installation('command line', { DRVS_CONFIG: join(user.home, 'alone.json') });
    await alone.install(address);
    expect(await user.megabytesIn(alone.prefix)).toBeLessThanOrEqual(5);

    expect(await alone.run('--version')).toBe(`${version}\n`);
    await alone.run(`login ${started.url} --user ${started.user} --password-stdin`, started.password);
    expect(await alone.run('run -i aula /bin/cat', 'by HTTP\n')).toBe('by HTTP\n');
    expect(await alone.run('console aula /bin/echo by WebSocket')).toBe('by WebSocket\n');
    // This command is loaded on demand.
    const exported = await alone.run('export');
    expect(exported).toContain('aula');

    const { code, stderr } = await alone.attempt('up');
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/only the command line is installed.*npm install/s),
    ]);
  }, 120_000);

  it('is used by a new project through @drvs/client, with its types', async () => {
    const cwd = join(user.home, 'project');
    await mkdir(cwd);
    await writeFile(join(cwd, 'package.json'), '{ "type": "module" }');
    await writeFile(join(cwd, 'main.ts'), CLIENT_PROGRAM);
    await user.own(cwd);
    await user.run(['npm', 'install', tarballs.client], { cwd });
    const tsc = [
      join(ROOT, 'node_modules/typescript-native/bin/tsc'),
      ...words('--strict --module nodenext main.ts'),
    ];
    const compiled = await execute(process.execPath, tsc, { cwd }).catch((error) => error);
    expect(compiled.stdout).toBe('');
    const { token } = JSON.parse(await readFile(join(user.home, '.config/drvs/config.json'), 'utf8'));
    expect(await user.run(['node', 'main.js', started.url, token], { cwd })).toBe(
      'NODE1\nNODE2\nsupra-admin\nNotFound\n',
    );
  }, 120_000);

  it('is replaced by a newer package while it runs; files and programs outlast the restart', async () => {
    await drvs.run('run -i aula /bin/tee /home/kept', 'from before\n');
    const [demo] = await drvs.json<[ProcessRow]>('ps aula');
    const newer = version.replace(/\d+$/, (patch: string) => Number(patch) + 1);
    await user.run(['chmod', '-R', 'u+w', drvs.prefix]);
    await drvs.install(await repackAs(newer));
    await drvs.run('down');
    await drvs.up();

    const nodes = await drvs.json<NodeView[]>('node list');
    expect(nodes.map(({ agentVersion }) => agentVersion)).toEqual([newer, newer]);
    expect(await drvs.run('run aula /bin/cat /home/kept')).toBe('from before\n');
    expect(await drvs.json('ps aula')).toContainEqual(
      expect.objectContaining({ pid: demo.pid, startedAt: demo.startedAt }),
    );
  }, 400_000);
});

describe('the git URL', () => {
  let drvs: Installation;

  beforeAll(async () => {
    const repository = join(user.folder, 'drvs.git');
    await snapshotCheckout(repository, process.env.TEST_COLD_BUILD ? [] : BUILD_CACHE);
    await user.own(repository);
    drvs = new Installation('from git');
    await drvs.install(`git+${pathToFileURL(repository)}`);
  }, 600_000);
  afterAll(() => drvs?.purge(), 120_000);

  it("installs the built package, not a link to npm's temporary clone", async () => {
    expect((await lstat(join(drvs.prefix, 'lib/node_modules/drvs'))).isDirectory()).toBe(true);
    expect(await user.megabytesIn(drvs.prefix)).toBeLessThanOrEqual(400);
  });

  it('serves the portal, and runs and migrates a program', async () => {
    await expectPortal((await drvs.up()).url);
    await expectMigration(drvs);
  }, 400_000);
});
