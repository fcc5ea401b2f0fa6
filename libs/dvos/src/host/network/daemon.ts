import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { valueOr } from '@drvs/contracts';
import { poll } from '@drvs/drvmm-core/async';
import type { Cgroup } from '../cgroups/cgroup-tree.js';
import { commandInGroup } from '../cgroups/command.js';
import { bootId, isAlive, type ProcessIdentity, readStat } from '../processes.js';

const WAIT = { timeoutMs: 60_000, intervalMs: 5 };
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** Becomes the command, and leaves a watcher that kills the process group once the command or the folder is gone. */
const WATCH_AND_BECOME =
  '(while [ -d "$1" ] && kill -0 $$; do sleep 5; done; kill -9 0) >/dev/null 2>&1 & shift; exec "$@"';

interface Stored extends ProcessIdentity {
  boot: string;
  /** Absent until the process is ready. */
  key?: string;
}

/** A helper process that outlives the agent. A file in the folder lets the next agent adopt it. */
export class Daemon {
  readonly #file: string;
  readonly #log: string;

  constructor(
    private readonly folder: string,
    private readonly name: string,
    private readonly group: Cgroup | null,
  ) {
    this.#file = join(folder, `${name}.json`);
    this.#log = join(folder, `${name}.log`);
  }

  /** Null unless it runs and is ready. `key` stands for the configuration that it was started with. */
  get running(): { pid: number; key: string } | null {
    const stored = this.#alive();
    return stored?.key === undefined ? null : { pid: stored.pid, key: stored.key };
  }

  /** Replaces the process, if there is one. */
  async start(key: string, command: string[], isReady: (pid: number) => Promise<boolean>): Promise<void> {
    await this.stop();
    const identity = await this.#spawn(command);
    try {
      const isSettled = await poll(() => !isAlive(identity) || isReady(identity.pid), WAIT);
      if (!isSettled || !isAlive(identity))
        throw new Error(`the ${this.name} process did not start: ${readFileSync(this.#log, 'utf8').trim()}`);
    } catch (error) {
      await this.stop();
      throw error;
    }
    writeFileSync(this.#file, JSON.stringify({ ...identity, key }));
  }

  /** The rename keeps a crash from losing the record of a process that runs. */
  changeKey(key: string): void {
    writeFileSync(`${this.#file}.part`, JSON.stringify({ ...this.#alive(), key }));
    renameSync(`${this.#file}.part`, this.#file);
  }

  async stop(): Promise<void> {
    const stored = this.#alive();
    if (stored !== null) {
      process.kill(-stored.pid, 'SIGKILL');
      if (!(await poll(() => !isAlive(stored), WAIT)))
        throw new Error(`the ${this.name} process did not end`);
    }
    rmSync(this.#file, { force: true });
  }

  async #spawn(command: string[]): Promise<Stored> {
    const watched = ['/bin/sh', '-c', WATCH_AND_BECOME, 'sh', this.folder, ...command];
    const [file, ...args] = commandInGroup(this.group, watched);
    const log = openSync(this.#log, 'w', 0o600);
    const child = spawn(file!, args, {
      cwd: '/',
      env: { PATH },
      detached: true,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    child.unref();
    if (child.pid === undefined) throw (await once(child, 'error'))[0];
    const stored = { pid: child.pid, startTicks: readStat(child.pid)?.startTicks ?? 0, boot: bootId() };
    writeFileSync(this.#file, JSON.stringify(stored));
    return stored;
  }

  #alive(): Stored | null {
    const stored = valueOr<Stored | null>(() => JSON.parse(readFileSync(this.#file, 'utf8')), null);
    if (stored === null) return null; // Never started.
    return stored.boot === bootId() && isAlive(stored) ? stored : null;
  }
}
