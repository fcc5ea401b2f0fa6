// A command and `scp` of 1 GiB through the gateway, against bare ssh2 and OpenSSH on loopback; the API's latency
// during transfers; and the gateway's memory. Needs root and openssh-server.

import { fork, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { settleMemory } from './support/memory.mjs';
import { freePort } from './support/ports.mjs';
import { requirePrograms } from './support/programs.mjs';
import { quantile, Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MIB = 1_024;
const SSHD = '/usr/sbin/sshd';
requirePrograms({ [SSHD]: 'openssh-server' });
const report = new Report();
const [ownPort, peerPort, barePort] = [await freePort(), await freePort(), await freePort()];
process.env.DRVS_SSH_PORT = String(ownPort);
const stack = await startStack(1);
const seconds = (script) => timeScript(stack, script);
const file = (name) => join(stack.folder, name);
let sshd;
let bare;

async function compare(row, rounds, measure) {
  const [ours, peers] = [[], []];
  for (let round = 0; round < rounds; round++) {
    ours.push(await measure('drvs', '/home/copy'));
    peers.push(await measure('openssh', file('copy')));
  }
  report.add({ ...row, ours, peer: 'OpenSSH', peers });
}

async function compareCopies(name, measure) {
  const rates = { drvs: [], ssh2: [], openssh: [] };
  for (let round = 0; round < ROUNDS; round++)
    for (const [host, all] of Object.entries(rates))
      all.push(await measure(host, host === 'drvs' ? '/home/copy' : file('copy')));
  const row = { name, unit: 'MiB/s', ours: rates.drvs };
  report.add({ ...row, peer: 'bare ssh2', peers: rates.ssh2, wanted: { least: 0.6 } });
  report.add({ ...row, peer: 'OpenSSH', peers: rates.openssh, wanted: { least: 0.7 } });
}

async function p99OfReads() {
  const times = [];
  for (const end = performance.now() + 6_000; performance.now() < end; await sleep(10)) {
    const begun = performance.now();
    await stack.rest('GET', '/drvms/lab');
    times.push(performance.now() - begun);
  }
  return quantile(times, 0.99);
}

async function compareReads() {
  const [ours, peers] = [[], []];
  await p99OfReads();
  for (let round = 0; round < ROUNDS; round++) {
    peers.push(await p99OfReads());
    const transfers = seconds(
      'for n in 1 2 3 4; do timeout 8 scp -F config -l 81920 large drvs:/home/slow$n & done; wait',
    );
    await sleep(1_000);
    ours.push(await p99OfReads());
    await transfers;
  }
  report.add({
    name: 'p99 of API reads during four transfers',
    unit: 'ms',
    ours,
    peer: 'no transfer',
    peers,
    wanted: { most: 1.3 },
  });
}

async function rate(before, copy) {
  await seconds(before);
  await settleMemory();
  return MIB / (await seconds(`scp -F config ${copy}`));
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  const hosts = `Host drvs\nUser lab\nPort ${ownPort}\nHost openssh\nPort ${peerPort}\nHost ssh2\nPort ${barePort}\n`;
  const common = [
    'HostName 127.0.0.1',
    'IdentityFile key',
    'UserKnownHostsFile known',
    'StrictHostKeyChecking accept-new',
    'LogLevel ERROR',
  ];
  writeFileSync(file('config'), `${common.join('\n')}\n${hosts}`);
  await seconds(`ssh-keygen -q -t ed25519 -N '' -f key; drvs ssh-key add key.pub; mkdir -p /run/sshd`);
  const settings = [
    `ListenAddress=127.0.0.1:${peerPort}`,
    `AuthorizedKeysFile=${file('key.pub')}`,
    'StrictModes=no',
    'PidFile=none',
    'Subsystem=sftp internal-sftp',
  ];
  sshd = spawn(SSHD, ['-D', '-f', '/dev/null', '-h', file('key'), ...settings.map((each) => `-o${each}`)]);
  bare = fork(new URL('peers/ssh2-sftp.mjs', import.meta.url), [barePort, file('key')]);
  await seconds(
    `drvs drvm create lab --tenant bench --dvos linux --accounts shared --cpu 1 --memory 1Gi --disk 8Gi; head -c ${MIB}M /dev/urandom >large; sync large`,
  );
  console.log(
    `the first command, which starts the login task: ${Math.round(1_000 * (await seconds('ssh -F config drvs true')))} ms`,
  );
  await compare(
    { name: 'an SSH command', unit: 'ms', wanted: { most: 0.2 } },
    15,
    async (host) => 1_000 * (await seconds(`ssh -F config ${host} true`)),
  );

  await seconds('drvs status --data data --json >status');
  const { pid } = JSON.parse(readFileSync(file('status'), 'utf8')).parts.find(
    ({ name }) => name === 'gateway',
  );
  const peakMiB = () =>
    Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1_024);
  await compareCopies('`scp` of 1 GiB in', (host, path) =>
    rate(host === 'drvs' ? `ssh -F config drvs rm -f ${path}` : `rm -f ${path}`, `large ${host}:${path}`),
  );
  const peaks = [];
  await compareCopies('`scp` of 1 GiB out', async (host, path) => {
    const result = await rate('test ! -e back || cmp back large; rm -f back', `${host}:${path} back`);
    if (host === 'drvs') peaks.push(peakMiB());
    return result;
  });
  await compareReads();
  report.add({
    name: "the gateway's peak memory after those copies",
    unit: 'MiB',
    ours: peaks,
    wanted: { most: 200 },
  });
} finally {
  sshd?.kill();
  bare?.kill();
  await stack.stop();
}
report.end();
