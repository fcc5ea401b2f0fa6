/** scripts/find-node.mjs, against a mirror on loopback. As an ordinary user, since root's programs are shared by the machine. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { copyFile, mkdir, readdir, readlink, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { OrdinaryUser } from '../support/ordinary-user.js';
import { ROOT } from '../support/stack.js';

/** Answers the one question that is asked of a Node.js 24: where its binary is. */
const NODE_24 = '#!/bin/sh\necho "$0"\n';
const VERSION = '24.21.0';
const NAME = `node-v${VERSION}-linux-${process.arch}`;
const NPM_NAME = `node-linux-${process.arch}`;
const TIMEOUT_MS = 60_000;

let user: OrdinaryUser;
let url: string;
let archive: Buffer;
let files: Record<string, Buffer | string>;
let requests: string[];
let programs: string;
let cases = 0;
const mirror = createServer(({ url: path = '' }, response) => {
  requests.push(path);
  response.writeHead(path in files ? 200 : 404).end(files[path]);
});

async function writeProgram(path: string, text: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, text, { mode: 0o755 });
}

function offer(content: Buffer, checksum = hash('sha256', content)): void {
  files[`/v${VERSION}/${NAME}.tar.gz`] = content;
  files[`/v${VERSION}/SHASUMS256.txt`] = `${'0'.repeat(64)}  ${NAME}.tar.xz\n${checksum}  ${NAME}.tar.gz\n`;
}

const findNode = (sources: string, ...args: string[]) =>
  user.attempt(['node', join(user.folder, 'find-node.mjs'), ...args], {
    env: {
      DRVS_NODE_SOURCES: sources,
      DRVS_NODE_MIRROR: url,
      npm_config_registry: url,
      npm_config_noproxy: '127.0.0.1',
      XDG_DATA_HOME: join(programs, '../..'),
      PATH: `${join(user.folder, 'bin')}:${user.path}`,
    },
  });

beforeAll(async () => {
  user = await OrdinaryUser.create();
  await copyFile(join(ROOT, 'scripts/find-node.mjs'), join(user.folder, 'find-node.mjs'));
  await writeProgram(join(user.folder, NAME, 'bin/node'), NODE_24);
  await writeFile(join(user.folder, NAME, 'LICENSE'), '');
  await writeFile(
    join(user.folder, NAME, 'package.json'),
    JSON.stringify({ name: NPM_NAME, version: VERSION }),
  );
  archive = execFileSync('tar', ['-cz', '-C', user.folder, NAME]);
  await writeProgram(join(user.folder, 'bin/node24'), NODE_24);
  await writeProgram(join(user.folder, 'bin/micromamba'), '#!/bin/sh\necho no network >&2\nexit 1\n');
  await once(mirror.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`;
}, TIMEOUT_MS);

beforeEach(() => {
  files = {};
  requests = [];
  programs = join(user.home, `case${++cases}/drvs/programs`);
  offer(archive);
});

afterAll(async () => {
  mirror.close();
  await user?.remove();
});

test(
  "the host's Node.js 24 is used without a download",
  async () => {
    expect(await findNode('host,nodejs.org')).toEqual({
      code: 0,
      stdout: expect.stringMatching(/^\/.*\n$/),
      stderr: '',
    });
    expect(requests).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  'the next source is tried when one fails, and what it gave is found again and linked',
  async () => {
    const node = join(programs, 'node-24-nodejs.org/bin/node');
    const first = await findNode('conda-forge,nodejs.org,npm');
    expect(first).toEqual({
      code: 0,
      stdout: `${node}\n`,
      stderr: expect.stringContaining('conda-forge: no network'),
    });
    expect(await findNode('conda-forge,nodejs.org,npm', '--link', 'bin/24')).toEqual({
      ...first,
      stderr: '',
    });
    expect(await readlink(join(user.home, 'bin/24'))).toBe(node);
    expect(requests).toEqual([`/v${VERSION}/SHASUMS256.txt`, `/v${VERSION}/${NAME}.tar.gz`]);
  },
  TIMEOUT_MS,
);

test(
  'an interrupted installation is done again, once, however many commands need it',
  async () => {
    await writeProgram(join(programs, 'node-24-nodejs.org/bin/node'), NODE_24);
    await user.own(user.home);
    const results = await Promise.all([1, 2, 3].map(() => findNode('nodejs.org')));
    expect(results.map(({ code }) => code)).toEqual([0, 0, 0]);
    expect(requests).toHaveLength(2);
  },
  TIMEOUT_MS,
);

test.each<[string, () => void, string]>([
  [
    'a truncated download',
    () => offer(archive.subarray(0, -1), hash('sha256', archive)),
    'does not match its checksum',
  ],
  [
    "a proxy's page",
    () => Object.assign(files, { [`/v${VERSION}/SHASUMS256.txt`]: '<html>' }),
    'does not list',
  ],
  ['an empty mirror', () => delete files[`/v${VERSION}/SHASUMS256.txt`], 'status 404'],
])(
  '%s is refused and leaves nothing',
  async (_name, arrange, reason) => {
    arrange();
    expect(await findNode('nodejs.org')).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining(reason),
    });
    expect(await readdir(programs)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  "npm's copy is refused unless it has the pinned checksum",
  async () => {
    const dist = { tarball: `${url}/node.tgz`, integrity: `sha512-${hash('sha512', archive, 'base64')}` };
    files['/node.tgz'] = archive;
    files[`/${NPM_NAME}`] = JSON.stringify({
      name: NPM_NAME,
      versions: { [VERSION]: { name: NPM_NAME, version: VERSION, dist } },
    });
    expect(await findNode('npm')).toEqual({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('does not match its checksum'),
    });
    expect(await readdir(programs)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  'an unknown source is named',
  async () => {
    expect(await findNode('host,apt')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('names "apt"'),
    });
  },
  TIMEOUT_MS,
);
