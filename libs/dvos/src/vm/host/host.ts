/** The host half of the `vm` driver. */

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ContainerSpec } from '@drvs/contracts';
import type { DvosHost } from '../../driver/host.js';
import type { NodeResources } from '../../host/node-resources.js';
import { installedProgram, isObtainable } from '../../host/programs.js';
import { TESTED_VERSIONS } from '../../host/tested-versions.js';
import { missingSupport } from '../../supervisor/host/support.js';
import { diagnoseDefaultImage, refreshDefaultImage } from './pool-images.js';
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
  readonly #folder: string;
  readonly #slices = new Map<string, VmHostSlice>();

  constructor(private readonly node: NodeResources) {
    this.#folder = join('/run/drvs-vm', node.scope);
  }

  /** It needs what `linux` needs, whose notes give the remedies. */
  fingerprint(): ReturnType<DvosHost['fingerprint']> {
    const { hierarchies, pool } = this.node;
    if ([...missingSupport(hierarchies, this.node), ...pool.notes].length > 0)
      return { isUsable: false, notes: [] };
    const notes = QEMU_PROGRAMS.filter((name) => !isObtainable(name)).map(
      (name) => `vm: ${name} is missing. Install QEMU 7.2 or later.`,
    );
    return {
      isUsable: notes.length === 0,
      notes,
      cpu: { guests: { hasKvm: hasKvm(), model: this.node.guestCpu } },
    };
  }

  async admit(): Promise<void> {
    await this.node.pool.check();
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
    const slice = this.#slices.get(drvmId) ?? new VmHostSlice(drvmId, join(this.#folder, drvmId), this.node);
    this.#slices.set(drvmId, slice);
    return slice;
  }
}
