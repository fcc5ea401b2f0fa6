import { readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { execute, type ProgramName, program } from '../programs.js';
import type { Daemon } from './daemon.js';

/** A slice's network namespace. A process holds it, not a mount, so it cannot outlast the slice's processes. */
export class Namespace {
  private constructor(readonly pid: number) {}

  static heldBy(holder: Daemon): Namespace | null {
    const { running } = holder;
    return running && new Namespace(running.pid);
  }

  /** It belongs to a user namespace whose root is `hostUid`, which lets the uplink run without privileges. */
  static async create(
    holder: Daemon,
    hostUid: number,
    setUp: (namespace: Namespace) => Promise<void>,
  ): Promise<Namespace> {
    const own = readlinkSync('/proc/self/ns/net');
    await holder.start('', ['unshare', '--user', '--net', 'sleep', 'infinity'], async (pid) => {
      if (readlinkSync(`/proc/${pid}/ns/net`) === own) return false;
      for (const map of ['uid_map', 'gid_map']) writeFileSync(`/proc/${pid}/${map}`, `0 ${hostUid} 1`);
      await setUp(new Namespace(pid));
      return true;
    });
    const namespace = Namespace.heldBy(holder);
    if (namespace === null) throw new Error('the process that holds the network namespace has ended');
    return namespace;
  }

  get path(): string {
    return `/proc/${this.pid}/ns/net`;
  }

  async run(name: ProgramName, args: readonly string[], input?: string): Promise<string> {
    return execute('nsenter', [`--net=${this.path}`, await program(name), ...args], { input });
  }

  /** Runs the commands in one process, up to the first that fails. */
  async batch(name: 'ip' | 'bridge' | 'tc', commands: readonly string[]): Promise<void> {
    if (commands.length > 0) await this.run(name, ['-batch', '-'], `${commands.join('\n')}\n`);
  }

  async query<Row>(name: 'ip' | 'bridge', command: string): Promise<Row[]> {
    return JSON.parse(await this.run(name, ['-json', ...command.split(' ')]));
  }

  async setSysctls(settings: Readonly<Record<string, number>>): Promise<void> {
    await execute('nsenter', [`--net=${this.path}`, '/bin/sh', '-ec', sysctlScript(settings)]);
  }

  /** The byte counters of its devices, by name. */
  devices(): Map<string, { receivedBytes: number; sentBytes: number }> {
    const rows = readFileSync(`/proc/${this.pid}/net/dev`, 'utf8').trim().split('\n').slice(2);
    const fields = rows.map((row) => row.trim().split(/[:\s]+/));
    return new Map(
      fields.map((row) => [row[0]!, { receivedBytes: Number(row[1]), sentBytes: Number(row[9]) }]),
    );
  }
}

/** @param settings by path below /proc/sys/net. Those that this kernel lacks are skipped. */
export const sysctlScript = (settings: Readonly<Record<string, number | string>>): string =>
  Object.entries(settings)
    .map(([name, value]) => `[ ! -e /proc/sys/net/${name} ] || echo ${value} >/proc/sys/net/${name}`)
    .join('\n');
