import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from './ports.js';
import { eventually } from './stack.js';

/** An S3 server on loopback that requires its keys. */
export async function startSeaweedFs() {
  const folder = await mkdtemp(join(tmpdir(), 'drvs-s3-'));
  const keys = { accessKey: 'drvs-test', secretKey: randomUUID() };
  const identity = { name: 'test', credentials: [keys], actions: ['Admin', 'Read', 'Write', 'List'] };
  await writeFile(join(folder, 's3.json'), JSON.stringify({ identities: [identity] }));
  const options = {
    ip: '127.0.0.1',
    'ip.bind': '127.0.0.1',
    dir: folder,
    'master.telemetry': false,
    'master.peers': 'none',
    'master.volumeSizeLimitMB': 64,
    'volume.max': 30,
    'volume.minFreeSpace': '100MiB',
    'filer.localSocket': join(folder, 'filer.sock'),
    s3: true,
    's3.config': join(folder, 's3.json'),
    's3.localSocket': join(folder, 's3.sock'),
    's3.port.iceberg': 0,
  };
  for (const part of ['master', 'volume', 'filer', 's3'])
    for (const port of ['port', 'port.grpc']) options[`${part}.${port}`] = await freePort();
  const flags = Object.entries(options).map(([name, value]) => `-${name}=${value}`);
  const child = spawn('weed', ['-logtostderr', 'server', ...flags], { cwd: folder, stdio: 'ignore' });
  const ended = once(child, 'close');
  const stop = async () => {
    child.kill('SIGKILL');
    await ended;
    await rm(folder, { recursive: true, force: true });
  };
  const url = `http://127.0.0.1:${options['s3.port']}`;
  await eventually('SeaweedFS listens', async () => (await fetch(url)).status === 403, 120_000).catch(
    async (error) => {
      await stop();
      throw error;
    },
  );
  return { url, accessKeyId: keys.accessKey, secretAccessKey: keys.secretKey, stop };
}
