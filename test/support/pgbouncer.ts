import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from './cluster.js';
import { freePort } from './ports.js';

/** A PgBouncer in front of a test database. */
export async function startPgBouncer(databaseUrl: string, settings: Record<string, string>) {
  const url = new URL(databaseUrl);
  const folder = await mkdtemp(join(tmpdir(), 'drvs-pgbouncer-'));
  await chmod(folder, 0o755);
  const port = await freePort();
  const password = url.password && `password=${decodeURIComponent(url.password)}`;
  const file = join(folder, 'pgbouncer.ini');
  const all = {
    listen_addr: '127.0.0.1',
    listen_port: port,
    unix_socket_dir: '',
    auth_type: 'any',
    default_pool_size: 80,
    ...settings,
  };
  const lines = [
    '[databases]',
    `* = host=${url.hostname} port=${url.port || 5432} user=${url.username} ${password}`,
    '[pgbouncer]',
    ...Object.entries(all).map(([key, value]) => `${key} = ${value}`),
  ];
  await writeFile(file, `${lines.join('\n')}\n`);
  const child = spawn('pgbouncer', [...(process.getuid?.() === 0 ? ['-u', 'nobody'] : []), file], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  const exited = once(child, 'exit');
  let log = '';
  child.stderr.on('data', (bytes) => {
    log += bytes;
  });
  await until('PgBouncer is up', () => {
    if (child.exitCode !== null) throw new Error(`PgBouncer did not start: ${log}`);
    return log.includes('process up');
  });
  url.host = `127.0.0.1:${port}`;
  return {
    url: url.href,
    async stop() {
      child.kill('SIGKILL');
      await exited;
      await rm(folder, { recursive: true });
    },
  };
}
