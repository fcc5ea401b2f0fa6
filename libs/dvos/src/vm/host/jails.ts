/** The QEMU processes of a slice, each in a jail (native/vm/jail.sh) and a cgroup of its own. They outlive the agent. */

import { existsSync, readdirSync, rmSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type ContainerSpec, DrvsError, msg } from '@drvs/contracts';
import { programsFolder } from '@drvs/drvmm-core/host';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { commandInGroup } from '../../host/cgroups/command.js';
import { printable } from '../../host/images/image-job.js';
import { taskDevice } from '../../host/network/addresses.js';
import { Daemon } from '../../host/network/daemon.js';
import { listeningPaths } from '../../host/network/unix-sockets.js';
import type { NodeResources } from '../../host/node-resources.js';
import { execute, program } from '../../host/programs.js';
import { SOURCES } from '../../supervisor/host/init-program.js';
import { hostUid, taskMemoryMiB } from '../../supervisor/host/spec.js';
import type { VmParams, VmResult } from '../protocol.js';
import { qemuCommand } from './qemu.js';

const MAX_THREADS = 1_024;
export const RUN_TIMEOUT_MS = 6 * 3_600_000;
const NAMESPACES = ['--mount', '--pid', '--net', '--ipc', '--uts', '--kill-child'];

export async function jailedCommand(
  { folder, poolFolder, uid }: { folder: string; poolFolder: string; uid: number },
  [first, ...rest]: readonly string[],
  slot?: number,
): Promise<string[]> {
  const tap = slot === undefined ? '' : taskDevice(slot);
  const jail = [
    join(SOURCES, 'vm/jail.sh'),
    folder,
    poolFolder,
    programsFolder(),
    String(uid),
    tap,
    await program('ip'),
  ];
  const path = `PATH=/guest:${dirname(await program('qemu-img'))}:/usr/bin:/bin`;
  const start = first === 'qemu' ? await qemuCommand() : [first!];
  return ['unshare', ...NAMESPACES, 'sh', ...jail, 'env', path, ...start, ...rest];
}

/** Stands in for a slice's folder, for a jail that only runs qemu-img. It stays empty. */
export async function toolsFolder(): Promise<string> {
  const folder = '/run/drvs-vm-tools';
  for (const name of ['root', 'guest', 'sockets']) await mkdir(join(folder, name), { recursive: true });
  return folder;
}

export class Jails {
  readonly #records: string;

  constructor(
    private readonly folder: string,
    private readonly node: NodeResources,
    private readonly spec: () => ContainerSpec,
  ) {
    this.#records = join(folder, 'jails');
  }

  get chargedMiB(): number {
    return this.#names().reduce((sum, name) => sum + Number(this.#daemon(name).running?.key ?? 0), 0);
  }

  list(): VmResult<'vm.list'> {
    return this.#names().map((name) => ({
      name,
      isRunning: this.#daemon(name).running !== null,
      cpuMs: this.#group(name).usage().cpuMs ?? 0,
    }));
  }

  pidOf(name: string): number {
    const { running } = this.#daemon(name);
    if (running === null) throw new DrvsError('NotFound', 'QEMU has ended');
    return running.pid;
  }

  async start({ name, command, memoryMiB, slot }: VmParams<'vm.start'>): Promise<void> {
    const daemon = this.#daemon(name);
    if (daemon.running) return;
    this.#requireRoom(memoryMiB);
    this.#group(name).create();
    this.#group(name).set({ memoryMiB, pids: MAX_THREADS });
    // A lender binds its socket under the second name, and then renames it.
    const boundAs = [`/sockets/${name}.main`, `/sockets/${name}.state`];
    const isReady = async (pid: number): Promise<boolean> =>
      existsSync(join(this.folder, 'sockets', `${name}.main`)) &&
      listeningPaths(pid).some((path) => boundAs.includes(path));
    await daemon.start(String(memoryMiB), await this.#jailed(command, slot), isReady);
  }

  charge({ name, memoryMiB }: VmParams<'vm.charge'>): void {
    const daemon = this.#daemon(name);
    const addedMiB = memoryMiB - Number(daemon.running?.key ?? memoryMiB);
    if (addedMiB <= 0) return;
    this.#requireRoom(addedMiB);
    this.#group(name).set({ memoryMiB, pids: MAX_THREADS });
    daemon.changeKey(String(memoryMiB));
  }

  #requireRoom(memoryMiB: number): void {
    const freeMiB = taskMemoryMiB(this.spec()) - this.chargedMiB;
    if (memoryMiB > freeMiB) {
      throw new DrvsError(
        'InsufficientResources',
        msg`it needs ${memoryMiB} MiB, and the slice has ${freeMiB} MiB free`,
        {
          hint: 'Add memory or a node with `drvs drvm resize`.',
        },
      );
    }
  }

  async kill(name: string): Promise<VmResult<'vm.kill'>> {
    const log = join(this.#records, `${name}.log`);
    const isOutOfMemory = (this.#group(name).usage().memoryKills ?? 0) > 0;
    const line = existsSync(log)
      ? (await execute('tail', ['-c', '500', log])).trim().split('\n').at(-1)!
      : '';
    await this.#daemon(name).stop();
    await this.node.hierarchies.remove('drvms', this.spec().drvmId, 'guests', name);
    const sockets = ['main', 'agent', 'serial', 'lan', 'state', 'screen'].map((kind) =>
      join(this.folder, 'sockets', `${name}.${kind}`),
    );
    for (const path of [log, ...sockets]) rmSync(path, { force: true });
    return { message: isOutOfMemory ? 'it ran out of memory' : printable(line) };
  }

  async run(command: readonly string[], signal: AbortSignal): Promise<string> {
    const group = this.#group('tools');
    group.create();
    group.set({ pids: MAX_THREADS });
    const [file, ...args] = commandInGroup(group, await this.#jailed(command));
    return execute(file!, args, { signal, timeoutMs: RUN_TIMEOUT_MS });
  }

  async #jailed(command: readonly string[], slot?: number): Promise<string[]> {
    const spec = this.spec();
    const poolFolder = await this.node.pool.pathOf(spec.drvmId);
    return jailedCommand({ folder: this.folder, poolFolder, uid: hostUid(spec) }, command, slot);
  }

  #names(): string[] {
    const files = existsSync(this.#records) ? readdirSync(this.#records) : [];
    return [...new Set(files.map((file) => file.split('.')[0]!))];
  }

  #group(name: string): Cgroup {
    return this.node.hierarchies.tree.group('drvms', this.spec().drvmId, 'guests', name);
  }

  #daemon(name: string): Daemon {
    return new Daemon(this.#records, name, this.#group(name));
  }
}
