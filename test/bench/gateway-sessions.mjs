// The gateway's memory with 500 SSH sessions in one DRVM, each on a connection of its own. Needs root.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ssh2 from 'ssh2';
import { freePort } from './support/ports.mjs';
import { Report } from './support/report.mjs';
import { startStack } from './support/stack.mjs';

const [PEOPLE, SESSIONS_EACH, MOST_MIB] = [20, 25, 200];
const port = await freePort();
process.env.DRVS_SSH_PORT = String(port);
const stack = await startStack(1);
const clients = [];
const report = new Report();

/** @returns {Promise<string>} the private key */
async function addPerson(name) {
  const email = `${name}@example.org`;
  const { password } = await stack.rest('POST', '/users', {
    name,
    email,
    tenant: 'bench',
    role: 'tenant-admin',
  });
  const post = (path, body, headers) =>
    fetch(`${stack.url}/api/v1${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
  const login = await post('/auth/login', { name, password });
  const cookies = login.headers.getSetCookie().map((each) => each.split(';')[0]);
  const headers = { cookie: cookies.join('; '), 'x-csrf-token': (await login.json()).csrfToken };
  const keys = ssh2.utils.generateKeyPairSync('ecdsa', { bits: 256 });
  const added = await post('/ssh/keys', { name: 'bench', key: keys.public }, headers);
  if (!added.ok) throw new Error(await added.text());
  return keys.private;
}

async function echo(channel, text) {
  channel.write(text);
  const [data] = await once(channel, 'data', { signal: AbortSignal.timeout(60_000) });
  if (String(data) !== text) throw new Error(`a session returned ${data}`);
}

async function openSession(username, privateKey) {
  const client = new ssh2.Client().connect({ host: '127.0.0.1', port, username, privateKey });
  clients.push(client);
  await once(client, 'ready');
  const channel = await new Promise((resolve, reject) =>
    client.exec('exec cat', (error, opened) => (error ? reject(error) : resolve(opened))),
  );
  await echo(channel, 'first\n');
  return channel;
}

try {
  await stack.rest('POST', '/tenants', { name: 'bench' });
  const size = ['--accounts', 'personal', '--cpu', '1', '--memory', '3Gi'];
  await stack.drvs('drvm', 'create', 'lab', '--tenant', 'bench', ...size);
  const { parts } = await stack.json('status', '--data', join(stack.folder, 'data'));
  const status = `/proc/${parts.find(({ name }) => name === 'gateway').pid}/status`;
  const peakMiB = () => Math.round(/VmHWM:\s+(\d+)/.exec(readFileSync(status, 'utf8'))[1] / 1_024);
  const channels = [];
  for (let person = 0; person < PEOPLE; person++) {
    if (person % 4 === 0) console.error(`  ${channels.length} sessions: ${peakMiB()} MiB`);
    const key = await addPerson(`person${person}`);
    for (let nth = 0; nth < SESSIONS_EACH; nth++) channels.push(await openSession('lab', key));
  }
  for (let round = 0; round < 20; round++)
    await Promise.all(channels.map((channel, nth) => echo(channel, `${round} ${nth}\n`)));
  report.add({
    name: `the gateway's peak memory with ${channels.length} sessions that type`,
    unit: 'MiB',
    ours: [peakMiB()],
    wanted: { most: MOST_MIB },
  });
} finally {
  for (const client of clients) client.destroy();
  await stack.stop();
}
report.end();
