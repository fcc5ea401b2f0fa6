/** scripts/package/standalone-node.mjs, against a mirror and a registry on loopback. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { NODE_VERSION, standaloneNode } from '../../scripts/package/standalone-node.mjs';

const NAME = `node-v${NODE_VERSION}-linux-${process.arch}`;
const NPM_NAME = `node-linux-${process.arch}`;
const CHECKSUMS = `/v${NODE_VERSION}/SHASUMS256.txt`;
const TIMEOUT_MS = 60_000;
const environment = { ...process.env };

let folder: string;
let cache: string;
let url: string;
let archive: Buffer;
let files: Record<string, Buffer | string>;
let requests: string[];
const mirror = createServer(({ url: path = '' }, response) => {
  requests.push(path);
  response.writeHead(path in files ? 200 : 404).end(files[path]);
});

function offer(content: Buffer, checksum = hash('sha256', content)): void {
  files[`/v${NODE_VERSION}/${NAME}.tar.gz`] = content;
  files[CHECKSUMS] = `${'0'.repeat(64)}  ${NAME}.tar.xz\n${checksum}  ${NAME}.tar.gz\n`;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'drvs-node-'));
  await mkdir(join(folder, NAME, 'bin'), { recursive: true });
  await writeFile(join(folder, NAME, 'bin/node'), 'the binary');
  await writeFile(join(folder, NAME, 'LICENSE'), '');
  await writeFile(
    join(folder, NAME, 'package.json'),
    JSON.stringify({ name: NPM_NAME, version: NODE_VERSION }),
  );
  archive = execFileSync('tar', ['-cz', '-C', folder, NAME]);
  await once(mirror.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`;
  Object.assign(process.env, {
    DRVS_NODE_MIRROR: url,
    npm_config_registry: url,
    npm_config_noproxy: '127.0.0.1',
    npm_config_cache: join(folder, 'npm'),
  });
});

beforeEach(async () => {
  files = {};
  requests = [];
  cache = await mkdtemp(join(folder, 'cache-'));
  offer(archive);
});

afterAll(async () => {
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
  mirror.close();
  await rm(folder, { recursive: true });
});

test('simultaneous downloads give one binary, which is then reused', async () => {
  const [node, other] = await Promise.all([standaloneNode(cache), standaloneNode(cache)]);
  expect([other, await readFile(node, 'utf8')]).toEqual([node, 'the binary']);
  requests = [];
  expect(await standaloneNode(cache)).toBe(node);
  expect([requests, await readdir(cache)]).toEqual([[], [`node-${NODE_VERSION}`]]);
});

test.each<[string, () => void, string]>([
  [
    'a truncated download',
    () => offer(archive.subarray(0, -1), hash('sha256', archive)),
    `${NAME}.tar.gz does not match its checksum`,
  ],
  ["a proxy's page", () => Object.assign(files, { [CHECKSUMS]: '<html>' }), 'does not list'],
  [
    'a package of npm without the pinned checksum',
    () => {
      const dist = { tarball: `${url}/node.tgz`, integrity: `sha512-${hash('sha512', archive, 'base64')}` };
      const versions = { [NODE_VERSION]: { name: NPM_NAME, version: NODE_VERSION, dist } };
      files = { '/node.tgz': archive, [`/${NPM_NAME}`]: JSON.stringify({ name: NPM_NAME, versions }) };
    },
    `status 404. npm: ${NPM_NAME} does not match its checksum`,
  ],
])(
  '%s is refused and leaves nothing',
  async (_name, arrange, reason) => {
    arrange();
    await expect(standaloneNode(cache)).rejects.toThrow(reason);
    expect(await readdir(cache)).toEqual([]);
  },
  TIMEOUT_MS,
);
