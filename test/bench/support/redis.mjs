// Debian's redis-server, which keeps nothing; null where it is not installed.
import { spawn, spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { freePort } from './ports.mjs';

/**
 * With an authority it is behind TLS with certificates on both sides, else it has a `url`.
 * @returns {Promise<{ client: Redis, pids: number[], url: string | null, stop(): Promise<void> } | null>}
 */
export async function startRedis(authority = null) {
  if (spawnSync('redis-server', ['--version']).status !== 0) return null;
  const folder = await mkdtemp(join(tmpdir(), 'drvs-bench-redis-'));
  const port = await freePort();
  const secure = authority && (await authority.issue('redis', ['127.0.0.1']));
  const door = secure
    ? ['--port', '0', '--tls-port', String(port), ...(await tlsFiles(folder, authority, secure))]
    : ['--port', String(port)];
  const settings = ['--bind', '127.0.0.1', '--save', '', '--appendonly', 'no', '--dir', folder];
  const child = spawn('redis-server', [...door, ...settings], { stdio: 'ignore' });
  const gone = new Promise((resolve) => child.once('exit', resolve));
  process.once('exit', () => child.kill('SIGKILL'));
  const client = new Redis(port, '127.0.0.1', {
    maxRetriesPerRequest: 100,
    noDelay: true,
    ...(secure ? { tls: { key: secure.key, cert: secure.certificate, ca: authority.certificate } } : {}),
  });
  client.on('error', () => undefined);
  await client.ping();
  return {
    client,
    pids: [child.pid],
    url: secure ? null : `redis://127.0.0.1:${port}`,
    async stop() {
      client.disconnect();
      child.kill('SIGTERM');
      await gone;
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** Writes them, and says so to Redis. */
async function tlsFiles(folder, authority, { key, certificate }) {
  const files = { key, cert: certificate, 'ca-cert': authority.certificate };
  const words = await Promise.all(
    Object.entries(files).map(async ([name, text]) => {
      const path = join(folder, `${name}.pem`);
      await writeFile(path, text);
      return [`--tls-${name}-file`, path];
    }),
  );
  return words.flat();
}
