import { readFile } from 'node:fs/promises';
import type { PortServers } from '@drvs/contracts';
import type { Task } from './task.js';

/** A listening TCP socket, or an unconnected UDP socket, in /proc/net. */
const WAITING = /^ *\d+: (\w+):(\w{4}) 0+:0000 (?:0A|07) /gm;
const LOOPBACK = /^(\w{6}7F|0{24}01000000|0{16}FFFF0000\w{6}7F)$/;

/** The ports of a table on which other hosts reach a server. */
export const servedPorts = (table: string): number[] =>
  [...table.matchAll(WAITING)].flatMap(([, local, port]) =>
    LOOPBACK.test(local!) ? [] : Number.parseInt(port!, 16),
  );

/** For each port, the oldest task that listens on it. */
export async function findServers(tasks: readonly Task[], ports: readonly number[]): Promise<PortServers> {
  const servers: PortServers = [];
  for (const { group, identity } of tasks.toSorted((a, b) => a.identity.pid - b.identity.pid)) {
    const missing = ports.filter((port) => !servers.some((server) => server.port === port));
    const [pid] = missing.length > 0 ? group.pids() : [];
    if (pid === undefined) continue;
    const tables = ['tcp', 'tcp6', 'udp', 'udp6'].map((name) =>
      readFile(`/proc/${pid}/net/${name}`, 'utf8').catch(() => ''),
    );
    const served = servedPorts((await Promise.all(tables)).join('\n'));
    servers.push(
      ...missing.filter((port) => served.includes(port)).map((port) => ({ port, slot: identity.slot })),
    );
  }
  return servers;
}
