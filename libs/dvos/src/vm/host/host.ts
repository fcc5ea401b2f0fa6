/** The host half of the `vm` driver. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type ContainerSpec, obstacleNote, pendingNote } from '@drvs/contracts';
import type { DvosHost } from '../../driver/host.js';
import { cpuFlags, cpuVendor } from '../../host/cpu.js';
import type { NodeResources } from '../../host/node-resources.js';
import { ProgramChecks } from '../../host/program-checks.js';
import { installedProgram } from '../../host/programs.js';
import { TESTED_VERSIONS } from '../../host/tested-versions.js';
import { OfflineFiles } from '../../supervisor/files/offline-files.js';
import { missingSupport } from '../../supervisor/host/support.js';
import { offeredFlags } from '../qemu/cpu-model.js';
import { PoolDisks } from './pool-disks.js';
import { diagnoseDefaultImage, refreshDefaultImage, requireDefaultImageSource } from './pool-images.js';
import { hasKvm, QEMU_PROGRAMS } from './qemu.js';
import { VmHostSlice } from './slice.js';

export class VmHost implements DvosHost {
  readonly programs: DvosHost['programs'] = QEMU_PROGRAMS.map((name) => ({
    name,
    tested: TESTED_VERSIONS.qemu,
    find: () => installedProgram(name),
  }));
  readonly defaultImage: DvosHost['defaultImage'] = {
    diagnose: async () => diagnoseDefaultImage(await this.node.pool.imagesFolder()),
    refresh: async () => refreshDefaultImage(await this.node.pool.imagesFolder()),
  };
  readonly callFiles: DvosHost['callFiles'] = async (drvmId, method, params, context) => {
    if (method !== 'process.readOutput') return this.#disks.call(drvmId, method, params, context);
    this.#offlineFiles ??= new OfflineFiles(this.node.programPath('offline-files.js'));
    return this.#offlineFiles.call(method, { folder: await this.node.pool.pathOf(drvmId), params }, context);
  };
  readonly #programChecks = new ProgramChecks(['cc', 'ip', 'nft', ...QEMU_PROGRAMS]);
  readonly #disks: PoolDisks;
  readonly #folder: string;
  #offlineFiles: OfflineFiles | undefined;
  readonly #slices = new Map<string, VmHostSlice>();

  constructor(private readonly node: NodeResources) {
    this.#disks = new PoolDisks(node);
    this.#folder = join('/run/drvs-vm', node.scope);
  }

  fingerprint(): ReturnType<DvosHost['fingerprint']> {
    const { hierarchies, pool } = this.node;
    const { obstacles: lacking, isPending } = this.#programChecks;
    const general = [...missingSupport(hierarchies, this.node), ...pool.notes];
    const obstacles = [...general, ...lacking];
    if (process.arch !== 'x64') obstacles.push('guests run only on x86-64 nodes.');
    if (QEMU_PROGRAMS.some((name) => this.#programChecks.lacks(name)) && existsSync('/usr/libexec/qemu-kvm'))
      obstacles.push(
        "Red Hat's qemu-kvm is not used, because it shares no machine type with other builds of QEMU.",
      );
    const notes = obstacles.map((obstacle) => obstacleNote('vm', obstacle));
    if (notes.length === 0 && isPending && this.list().length === 0) notes.push(pendingNote('vm'));
    if (general.length > 0) return { isUsable: false, notes };
    const vendor = cpuVendor();
    return {
      isUsable: notes.length === 0,
      notes,
      cpu: {
        guests: {
          hasKvm: hasKvm(),
          model: this.node.guestCpu,
          vendor,
          flags: offeredFlags(cpuFlags(), vendor),
        },
      },
    };
  }

  async prove(): Promise<void> {
    if (process.getuid?.() === 0 && process.arch === 'x64') await this.#programChecks.run();
  }

  async admit({ linux }: ContainerSpec): Promise<void> {
    await this.node.pool.check();
    if (linux?.image === null) await requireDefaultImageSource(await this.node.pool.imagesFolder());
  }

  sliceOf({ drvmId, linux }: ContainerSpec): VmHostSlice | null {
    return linux ? this.#slice(drvmId) : null;
  }

  list(): string[] {
    return process.getuid?.() === 0 && existsSync(this.#folder) ? readdirSync(this.#folder) : [];
  }

  async remove(drvmId: string): Promise<void> {
    await this.#slice(drvmId).close();
    await this.node.hierarchies.remove('drvms', drvmId);
    this.#slices.delete(drvmId);
  }

  #slice(drvmId: string): VmHostSlice {
    return this.#slices.getOrInsertComputed(
      drvmId,
      () => new VmHostSlice(drvmId, join(this.#folder, drvmId), this.node),
    );
  }
}
