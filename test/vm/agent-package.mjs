// Installs, joins, upgrades and purges the package drvs-agent in a guest (guest.mjs). Part of `./drvs test --lab`.
// The API runs on this machine, because emulation is slow. After a build: node test/vm/agent-package.mjs [--image-only]
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import binaryen from 'binaryen';
import { source } from '../bench/support/source.mjs';
import { API_IN_GUEST, addPackages, prepareGuest, runInGuest } from './guest.mjs';

const BUSY_LOOP = '(module (memory (export "memory") 1) (func (export "_start") (loop $again (br $again))))';

const folder = await prepareGuest();
for (const revision of ['1', '2']) await addPackages({ output: folder, revision, only: ['drvs-agent'] });
const { ApiProcess } = await source('test/support/api-process.ts');
const { startPostgres } = await source('test/support/postgres.ts');
const data = mkdtempSync(join(tmpdir(), 'drvs-vm-'));
const postgres = await startPostgres();
const api = await ApiProcess.on(await postgres.createDatabase(), data, { DRVS_TLS: 'on' });
const ended = new AbortController();

/** @param {string} line the arguments of the command line */
async function drvs(line) {
  console.log(`drvs ${line}`);
  const env = { DRVS_URL: api.url, DRVS_TOKEN: (await api.bootstrap()).token };
  const args = ['apps/cli/dist/main.js', ...line.split(' ')];
  return promisify(execFile)(process.execPath, args, { env, signal: ended.signal });
}

async function rest(method, path, body) {
  const headers = {
    authorization: `Bearer ${(await api.bootstrap()).token}`,
    'content-type': 'application/json',
  };
  return (await fetch(`${api.url}/api/v1/${path}`, { method, headers, body: JSON.stringify(body) })).json();
}

async function startProgram() {
  // Under emulation, an agent that restarts is silent for long enough to count as failed.
  await rest('PUT', 'failures/settings', { mode: 'off' });
  let node = {};
  while (node.state !== 'up' || node.probation === 'pending') {
    await sleep(1_000, undefined, { signal: ended.signal });
    node = await rest('GET', 'nodes/node1');
  }
  // Emulation can fail the burn-in check's limit on the clock.
  if (node.probation === 'failed') await drvs('node accept node1');
  await drvs('drvm create lab --tenant physics --dvos mol --cpu 0.4 --memory 256Mi --disk 1Gi');
  writeFileSync(join(data, 'note'), 'kept');
  writeFileSync(join(data, 'loop.wasm'), binaryen.parseText(BUSY_LOOP).emitBinary());
  await drvs(`cp ${data}/note lab:/home/`);
  await drvs(`run --detach lab ${data}/loop.wasm`);
}

try {
  await api.start();
  await drvs('tenant create physics');
  const [line] = /drvs-agent join .*/.exec((await drvs('node enroll-token')).stderr);
  writeFileSync(join(folder, 'join-line'), line.replace(new URL(api.url).host, API_IN_GUEST));
  writeFileSync(join(folder, 'api-token'), (await api.bootstrap()).token);
  const options = { apiPort: new URL(api.url).port, signal: ended.signal };
  await Promise.all([runInGuest('test/vm/agent-guest.sh', options), startProgram()]);
} finally {
  ended.abort();
  await api.kill();
  await postgres.stop();
  rmSync(data, { recursive: true });
}
