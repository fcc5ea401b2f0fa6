import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { valueOr } from '@drvs/contracts';

/** The host's own reason when it cannot be listened on (EADDRINUSE, EACCES, EADDRNOTAVAIL), else null. */
export function whyNotFree(port: number, host = '127.0.0.1'): Promise<string | null> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    server.listen({ port, host, exclusive: true }, () => server.close(() => resolve(null)));
  });
}

/** Above Linux's default ephemeral range. The kernel could give a port from there to another socket before a part binds it. */
const FIRST_PORT = 61_000;
const PORTS = 65_536 - FIRST_PORT;
let offset = Math.floor(Math.random() * PORTS);

/** A port that is free now. Successive calls return different ports. */
export async function freePort(host = '127.0.0.1'): Promise<number> {
  for (let tried = 0; tried < PORTS; tried++) {
    const port = FIRST_PORT + (offset++ % PORTS);
    if ((await whyNotFree(port, host)) === null) return port;
  }
  throw new Error(
    `no port from ${FIRST_PORT} up is free on ${host}; check that the loopback interface is up`,
  );
}

/** The preferred port when it is free, else another. */
export async function portNear(preferred: number | null): Promise<number> {
  return preferred !== null && (await whyNotFree(preferred)) === null ? preferred : freePort();
}

const LISTENING = '0A';

/** Who listens there, as far as this user may know: from /proc/net/tcp to the process that holds the socket. */
export function holderOf(port: number): { pid: number; command: string } | null {
  const inodes = new Set<string>();
  for (const table of ['/proc/net/tcp', '/proc/net/tcp6']) {
    const lines = valueOr(() => readFileSync(table, 'utf8').split('\n').slice(1), []);
    for (const line of lines) {
      const fields = line.trim().split(/\s+/);
      const localPort = Number.parseInt(fields[1]?.split(':')[1] ?? '', 16);
      if (localPort === port && fields[3] === LISTENING && fields[9]) inodes.add(fields[9]);
    }
  }
  if (inodes.size === 0) return null;
  for (const entry of readdirSync('/proc')) {
    if (!/^\d+$/.test(entry)) continue;
    try {
      for (const fd of readdirSync(`/proc/${entry}/fd`)) {
        const match = /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/${entry}/fd/${fd}`));
        if (match && inodes.has(match[1]!)) {
          const command = readFileSync(`/proc/${entry}/cmdline`, 'utf8').replaceAll('\0', ' ').trim();
          return { pid: Number(entry), command: command.slice(0, 100) };
        }
      }
    } catch {
      // Another user's process, or one that has just ended.
    }
  }
  return null;
}
