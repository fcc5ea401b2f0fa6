import { readFile } from 'node:fs/promises';
import type { PortServers } from '@drvs/contracts';
import type { Task } from './task.js';

/** A listening TCP socket, or an unconnected UDP socket, in /proc/net. */
const WAITING = /^ *\d+: (\w+):(\w{4}) 0+:0000 (?:0A|07) /gm;
const LOOPBACK = /^(\w{6}7F|0{24}01000000|0{16}FFFF0000\w{6}7F)$/;
/** The other figures of /proc/net/sockstat are those of the whole host. */
const SOCKET_COUNT = /^(TCP|UDP)6?: inuse \d+/gm;

/** The ports of a table on which other hosts reach a server. */
const servedPorts = (table: string): number[] =>
  [...table.matchAll(WAITING)].flatMap(([, local, port]) =>
    LOOPBACK.test(local!) ? [] : Number.parseInt(port!, 16),
  );

export async function readNetworkFiles(pid: number, names: readonly string[]): Promise<string> {
  const texts = names.map((name) => readFile(`/proc/${pid}/net/${name}`, 'utf8').catch(() => ''));
  return (await Promise.all(texts)).join('\n');
}

const lastReads = new WeakMap<Task, { counts: string; ports: number[]; atMs: number }>();

/**
 * For each port, the oldest task that listens on it. The primary asks every second, and each read of a TCP table walks
 * the hash table of the whole host, which takes milliseconds. So a task's tables are read when its number of sockets has
 * changed. A task can also replace one socket by another, so each call renews the oldest read too.
 */
export async function findServers(
  tasks: readonly Task[],
  ports: readonly number[],
  read = readNetworkFiles,
): Promise<PortServers> {
  const servers: PortServers = [];
  const oldestMs = Math.min(...tasks.flatMap((task) => lastReads.get(task)?.atMs ?? []));
  for (const task of tasks.toSorted((a, b) => a.identity.pid - b.identity.pid)) {
    const missing = ports.filter((port) => !servers.some((server) => server.port === port));
    const [pid] = missing.length > 0 ? task.group.pids() : [];
    if (pid === undefined) {
      lastReads.delete(task);
      continue;
    }
    const counts = String((await read(pid, ['sockstat', 'sockstat6'])).match(SOCKET_COUNT));
    let last = lastReads.get(task);
    if (last?.counts !== counts || last.atMs === oldestMs) {
      const tables = await read(pid, ['tcp', 'tcp6', 'udp', 'udp6']);
      last = { counts, ports: servedPorts(tables), atMs: performance.now() };
      lastReads.set(task, last);
    }
    for (const port of missing)
      if (last.ports.includes(port)) servers.push({ port, slot: task.identity.slot });
  }
  return servers;
}
