// A command and `scp` of 1 GiB through the API's SSH server, against OpenSSH's on loopback. Needs root and openssh-server.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { settleMemory } from './support/memory.mjs';
import { freePort } from './support/ports.mjs';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MIB = 1_024;
const report = new Report();
const [ownPort, peerPort] = [await freePort(), await freePort()];
process.env.DRVS_SSH_PORT = String(ownPort);
const stack = await startStack(1);
const seconds = (script) => timeScript(stack, script);
const file = (name) => join(stack.folder, name);
let sshd;

async function compare(row, rounds, measure) {
  const [ours, peers] = [[], []];
  for (let round = 0; round < rounds; round++) {
    ours.push(await measure('drvs', '/home/copy'));
    peers.push(await measure('openssh', file('copy')));
  }
  report.add({ ...row, ours, peer: 'OpenSSH', peers });
}

async function rate(before, copy) {
  await seconds(before);
  await settleMemory();
  return MIB / (await seconds(`scp -F config ${copy}`));
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  const hosts = `Host drvs\nUser lab\nPort ${ownPort}\nHost openssh\nPort ${peerPort}\n`;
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
  sshd = spawn('/usr/sbin/sshd', [
    '-D',
    '-f',
    '/dev/null',
    '-h',
    file('key'),
    ...settings.map((each) => `-o${each}`),
  ]);
  await seconds(
    `drvs drvm create lab --tenant bench --dvos linux --cpu 1 --memory 1Gi --disk 8Gi; head -c ${MIB}M /dev/urandom >large; sync large`,
  );
  console.log(
    `the first command, which starts the login task: ${Math.round(1_000 * (await seconds('ssh -F config drvs true')))} ms`,
  );
  await compare(
    { name: 'a command', unit: 'ms', wanted: { most: 2 } },
    15,
    async (host) => 1_000 * (await seconds(`ssh -F config ${host} true`)),
  );

  await seconds('drvs status --data data --json >status');
  const { pid } = JSON.parse(readFileSync(file('status'), 'utf8')).parts.find(({ name }) => name === 'api');
  const peakMiB = () =>
    Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1] / 1_024);
  const beforeMiB = peakMiB();
  const copying = { unit: 'MiB/s', wanted: { least: 0.3 } };
  await compare({ name: 'scp of 1 GiB, in', ...copying }, ROUNDS, (host, path) =>
    rate(`ssh -F config ${host} rm -f ${path}`, `large ${host}:${path}`),
  );
  await compare({ name: 'scp of 1 GiB, out', ...copying }, ROUNDS, (host, path) =>
    rate('test ! -e back || cmp back large; rm -f back', `${host}:${path} back`),
  );
  console.log(`the API's peak memory: ${beforeMiB} MiB before the copies, ${peakMiB()} MiB after`);
} finally {
  sshd?.kill();
  await stack.stop();
}
report.end();
