/**
 * Machines on one host. Each has namespaces of its own for the network, processes, mounts and the host name, with its own
 * /run and /srv/drvs. A bridge on `desk`, the operator's, joins them. The host's network is not touched, and the
 * namespaces end with this process.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { type CommandResult, ROOT } from '../../support/stack.js';

const ADDRESSES = { head: '10.0.0.1', node1: '10.0.0.11', node2: '10.0.0.12', node3: '10.0.0.13' };

export class Machines {
  readonly #holders = new Map<string, ChildProcess>();
  readonly #commands = new Set<ChildProcess>();

  private constructor(readonly folder: string) {}

  static async start(): Promise<Machines> {
    const machines = new Machines(await mkdtemp(join(tmpdir(), 'drvs-guide-')));
    await machines.#build();
    return machines;
  }

  async #build(): Promise<void> {
    await chmod(this.folder, 0o755);
    for (const name of ['bin', 'desk', ...Object.keys(ADDRESSES)]) await mkdir(join(this.folder, name));
    await this.#hold('desk', [], 'true');
    for (const name of Object.keys(ADDRESSES)) {
      const mounts = `mount -t tmpfs -o mode=755 none /run && mount -t tmpfs -o mode=755 none /srv`;
      const setUp = `${mounts} && ln -s ${this.folder}/${name} /srv/drvs && hostname ${name}`;
      await this.#hold(name, ['--uts', '--pid', '--kill-child', '--mount-proc'], setUp);
    }
    const pids = Object.keys(ADDRESSES).map((name) => `${name}) pid=${this.#holders.get(name).pid} ;;`);
    await this.program(
      'ssh',
      `case $1 in ${pids.join(' ')} esac; shift
      exec nsenter --target $pid --net --mount --uts --pid=/proc/$pid/ns/pid_for_children sh -c "$*"`,
    );
    await this.program('drvs', `exec node ${ROOT}/apps/cli/dist/main.js "$@"`);
    const links = Object.entries(ADDRESSES).map(
      ([name, address]) => `
        ip link add ${name} up master switch type veth peer name eth0 netns ${this.#holders.get(name).pid}
        ssh ${name} 'ip link set lo up && ip address add ${address}/24 dev eth0 && ip link set eth0 up'`,
    );
    await this.sh(
      `ip link add switch up type bridge; ip address add 10.0.0.2/24 dev switch; ${links.join('')}`,
    );
  }

  /** Its first process reaps orphans, and ends when its input closes. */
  async #hold(name: string, namespaces: string[], setUp: string): Promise<void> {
    const script = `${setUp} && echo ready && cat; :`;
    const holder = spawn('unshare', ['--net', ...namespaces, 'sh', '-c', script], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#holders.set(name, holder);
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error(`the namespaces of ${name} cannot be made`);
  }

  /** Puts a shell script into the PATH of all machines. */
  program(name: string, script: string): Promise<void> {
    return writeFile(join(this.folder, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }

  /** Runs a script on the operator's machine. */
  async run(script: string): Promise<CommandResult> {
    const desk = `--target=${this.#holders.get('desk').pid}`;
    const PATH = [
      join(this.folder, 'bin'),
      dirname(process.execPath),
      process.env.PATH,
      '/usr/sbin',
      '/sbin',
    ];
    const child = spawn('nsenter', [desk, '--net', 'bash', '-e', '-o', 'pipefail', '-c', script], {
      cwd: join(this.folder, 'desk'),
      env: {
        PATH: PATH.join(':'),
        HOME: join(this.folder, 'desk'),
        NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
      },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    });
    this.#commands.add(child);
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ]);
    this.#commands.delete(child);
    return { code, stdout, stderr };
  }

  /** @returns its output @throws unless it succeeds, with the ends of the machines' logs */
  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.run(script);
    if (code === 0) return stdout;
    throw new Error(`${script}\nexited with ${code}\n${stdout}${stderr}\n${await this.#logs()}`);
  }

  async #logs(): Promise<string> {
    let all = '';
    for (const name of Object.keys(ADDRESSES)) {
      for (const file of (await readdir(join(this.folder, name))).filter((each) => each.endsWith('.log')))
        all += `\n${name}: ${file}\n${(await readFile(join(this.folder, name, file), 'utf8')).slice(-1_000)}`;
    }
    return all;
  }

  async stop(): Promise<void> {
    for (const { pid } of this.#commands) process.kill(-pid, 'SIGKILL');
    for (const holder of this.#holders.values()) {
      holder.stdin.end();
      if (holder.exitCode === null) await once(holder, 'exit');
    }
    await rm(this.folder, { recursive: true, force: true });
  }
}
