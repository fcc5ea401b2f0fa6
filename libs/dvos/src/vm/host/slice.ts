/**
 * One `vm` DRVM on this node, as the agent sees it. Its folder has:
 *
 *     jails/     the records and logs of its processes
 *     guest/     the files for seed disks, and links to QEMU's tools
 *     sockets/   shared by its processes and its supervisor
 *     root/      where each jail mounts its root
 *     network/
 */

import { chmodSync, copyFileSync, existsSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  AddressRoute,
  type ContainerSpec,
  DrvsError,
  msg,
  type RpcContext,
  type RpcHandler,
  type SliceLayout,
} from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import type { HostSlice } from '../../driver/host.js';
import type { Cgroup } from '../../host/cgroups/cgroup-tree.js';
import { SYSTEM_PATH } from '../../host/images/child.js';
import { Daemon } from '../../host/network/daemon.js';
import { type NetworkStatus, SliceNetwork } from '../../host/network/slice-network.js';
import type { NodeResources } from '../../host/node-resources.js';
import { execute, program } from '../../host/programs.js';
import { applicationsFolderOf } from '../../supervisor/host/application-store.js';
import { initProgramFolder, routerProgram, SOURCES } from '../../supervisor/host/init-program.js';
import { installSftpServer } from '../../supervisor/host/sftp-server.js';
import { makeFolder, removeUntrusted } from '../../supervisor/host/slice-folder.js';
import { hostUid, networkSpecOf, poolClaimOf, taskMemoryMiB } from '../../supervisor/host/spec.js';
import { type VmParams, VmServices } from '../protocol.js';
import { Jails } from './jails.js';
import { ensureDefaultImage, packApplication, pinImage } from './pool-images.js';
import { describeQemu, findFirmware, QEMU_PROGRAMS } from './qemu.js';
import { ensureRouter } from './router.js';
import { trackedPeer } from './tracked-peer.js';

type Handlers = { [S in keyof typeof VmServices]: (params: VmParams<S>, context: RpcContext) => unknown };

const MAKE_FOLDERS =
  'cd "$1" && mkdir -p -m 755 ../../applications && mkdir -p -m 700 work && chown "$2:$2" work';

export class VmHostSlice implements HostSlice {
  readonly isolation = 'guests in QEMU without privileges or network, under seccomp';
  readonly outlivesContainer = true;
  readonly processGroup: Cgroup;
  readonly services: Record<string, RpcHandler> = {
    'slice.open': () => this.#inTurn(() => this.#open()),
    'address.route': (route) => this.#network.routeAddress(AddressRoute.parse(route)),
    'address.listFlows': () => this.#network.listFlows(),
    // The first guest serves all ports, behind its own firewall.
    'address.findServers': () =>
      (this.#spec.network?.address?.ports ?? []).map(({ port }) => ({ port, slot: 1 })),
  };
  readonly #jails: Jails;
  readonly #network: SliceNetwork;
  readonly #router: Daemon;
  readonly #queue = new SerialQueue();
  #spec!: ContainerSpec;
  #isClosed = true;

  constructor(
    private readonly drvmId: string,
    private readonly folder: string,
    private readonly node: NodeResources,
  ) {
    this.processGroup = this.#group('supervisor');
    this.#jails = new Jails(folder, node, () => this.#spec);
    this.#router = new Daemon(join(folder, 'network'), 'router', this.#group('network'));
    this.#network = new SliceNetwork({
      folder: join(folder, 'network'),
      group: this.#group('network'),
      forbiddenHosts: [node.apiHost],
      key: node.networkKey,
    });
    for (const [name, handler] of Object.entries(this.#handlers())) {
      const shape = VmServices[name as keyof Handlers].params;
      this.services[name] = async (params, context) =>
        (await handler(shape.parse(params) as never, context)) ?? {};
    }
  }

  async prepare({ linux, vm }: ContainerSpec): Promise<void> {
    await Promise.all([
      initProgramFolder(),
      routerProgram(),
      ...[...QEMU_PROGRAMS, ...(['ip', 'nft'] as const)].map(program),
    ]);
    // Only a first boot needs the firmware, and reports its absence.
    if (vm?.firmware === 'uefi') await Promise.allSettled([findFirmware()]);
    if (linux!.image === null) await ensureDefaultImage(await this.node.pool.pathOf(this.drvmId));
  }

  /** The guests and lenders of a supervisor that has crashed run on, and the primary decides about them. */
  async reset(spec: ContainerSpec): Promise<void> {
    this.#spec = spec;
    if (this.#jails.chargedMiB === 0) await this.close();
    await this.adopt(spec);
  }

  async adopt(spec: ContainerSpec): Promise<void> {
    this.#spec = spec;
    this.#isClosed = false;
    if (existsSync(join(this.folder, 'network')))
      await this.#network.open(networkSpecOf(spec)).catch(this.#warn);
  }

  uidOf(spec: ContainerSpec): number {
    return hostUid(spec);
  }

  limit(spec: ContainerSpec): void {
    const { chargedMiB } = this.#jails;
    if (chargedMiB <= taskMemoryMiB(spec)) return;
    throw new DrvsError('StateConflict', msg`guests hold ${chargedMiB} MiB of the slice`, {
      hint: 'Stop the DRVM, then shrink it.',
    });
  }

  async update(spec: ContainerSpec): Promise<void> {
    this.#spec = spec;
    await this.#network.update(networkSpecOf(spec)).catch(this.#warn);
    void this.node.pool.setLimit(poolClaimOf(spec));
  }

  describeLimits(): string[] {
    return this.#network.describeEncryption();
  }

  get guestMemoryBytes(): number {
    return this.#jails.chargedMiB * 2 ** 20;
  }

  networkStatus(): NetworkStatus {
    return this.#network.status();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const kill = (): Promise<void> => this.node.hierarchies.remove('drvms', this.drvmId, 'guests');
    await kill();
    await this.#queue.run(kill);
    await this.#router.stop();
    await this.#network.close();
    await removeUntrusted(this.folder);
  }

  #handlers(): Handlers {
    return {
      'vm.describe': async ({ cpuFlags }) => ({
        ...(await describeQemu(this.node.guestCpu, cpuFlags)),
        canGrow: true,
      }),
      'vm.charge': (params) => this.#inTurn(async () => this.#jails.charge(params)),
      'vm.findFirmware': findFirmware,
      'vm.start': (params) => this.#inTurn(() => this.#jails.start(params)),
      'vm.kill': ({ name }) => this.#inTurn(() => this.#jails.kill(name)),
      'vm.list': () => {
        // The primary asks every few seconds, so this restarts a router that has died.
        if (!this.#isClosed) this.#inTurn(() => this.#ensureRouter()).catch(this.#warn);
        return this.#jails.list();
      },
      'vm.run': async ({ command }, { signal }) => ({ output: await this.#jails.run(command, signal) }),
      'vm.attachTap': ({ name, slot }) => this.#network.adoptTap(slot, this.#jails.pidOf(name)),
      'vm.route': async ({ guests }) => {
        await this.#network.route(guests);
        for (const { slot, index } of guests)
          await (index === this.#spec.index ? this.#network.connect(slot) : this.#network.disconnect(slot));
      },
      'vm.findPeer': async (guest) => ({
        peer: trackedPeer(await this.#network.listUplinkFlows(), guest),
      }),
      'home.shareQuota': ({ session }) => this.node.pool.shareQuota(poolClaimOf(this.#spec), session),
      'sftp.install': async () =>
        installSftpServer(applicationsFolderOf(await this.node.pool.pathOf(this.drvmId))),
      'vm.packApplication': async ({ name }) =>
        packApplication(applicationsFolderOf(await this.node.pool.pathOf(this.drvmId)), name),
    };
  }

  async #open(): Promise<SliceLayout> {
    const { folder } = this;
    const spec = this.#spec;
    const poolFolder = await this.node.pool.folderOf(poolClaimOf(spec));
    await pinImage(poolFolder, spec.linux!.image);
    await execute('sh', ['-c', MAKE_FOLDERS, 'sh', poolFolder, String(hostUid(spec))]);
    for (const path of [dirname(dirname(folder)), dirname(folder), folder]) makeFolder(path, 0o711);
    for (const name of ['jails', 'root']) makeFolder(join(folder, name), 0o700);
    const sockets = join(folder, 'sockets');
    makeFolder(sockets, 0o700, hostUid(spec));
    await this.#fillGuestFolder(join(folder, 'guest'));
    this.#group('network').create();
    await this.#network.open(networkSpecOf(spec));
    await this.#ensureRouter();
    return { poolFolder, linkFolder: sockets, settingsFolder: sockets, environment: [`PATH=${SYSTEM_PATH}`] };
  }

  async #ensureRouter(): Promise<void> {
    const { namespace } = this.#network;
    if (namespace) await ensureRouter(this.#router, namespace, join(this.folder, 'sockets'), this.#spec);
  }

  async #fillGuestFolder(path: string): Promise<void> {
    rmSync(path, { recursive: true, force: true });
    makeFolder(path, 0o755);
    const files = {
      agent: join(await initProgramFolder(), 'drvs-init'),
      setup: join(SOURCES, 'vm/setup.sh'),
    };
    for (const [name, source] of Object.entries(files)) {
      copyFileSync(source, join(path, name));
      chmodSync(join(path, name), 0o644);
    }
    for (const name of QEMU_PROGRAMS) symlinkSync(await program(name), join(path, name));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#queue.run(() => {
      if (this.#isClosed) throw new DrvsError('StateConflict', 'the DRVM is stopping');
      return work();
    });
  }

  #group(name: string): Cgroup {
    return this.node.hierarchies.tree.group('drvms', this.drvmId, name);
  }

  /** The network tries again by itself, and its status shows the failure. */
  readonly #warn = (err: unknown): void =>
    this.node.log.warn({ drvm: this.drvmId, err }, 'network not updated');
}
