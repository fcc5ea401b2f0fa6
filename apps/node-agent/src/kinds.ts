/**
 * The registration of the kinds of DVOS. There are two tables, so that the agent's bundle holds no container, and a
 * container's bundle no host half.
 */
import type { DvosKind } from '@drvs/contracts';
import {
  type ContainerOptions,
  type DvosContainer,
  type DvosDriver,
  LinuxContainer,
  linuxDriver,
  VmContainer,
  vmDriver,
} from '@drvs/dvos';
import { BatchContainer, MolContainer, type MolContainerOptions, wasmDriver } from '@drvs/webassembly';

export { LOADER_VERSION } from '@drvs/webassembly';

export const DVOS_DRIVERS: Record<DvosKind, DvosDriver> = {
  mol: wasmDriver,
  batch: wasmDriver,
  linux: linuxDriver,
  vm: vmDriver,
};

const CONTAINERS: Record<DvosKind, new (options: ContainerOptions) => DvosContainer> = {
  mol: MolContainer,
  batch: BatchContainer,
  linux: LinuxContainer,
  vm: VmContainer,
};

/** Of the kind that the spec names. */
export const createContainer = (options: ContainerOptions | MolContainerOptions): DvosContainer =>
  new CONTAINERS[options.spec.dvos](options);

/** `dvos:KIND` for each kind that can run on this host, and the traits that its driver has found. */
export function fingerprintHost(): string[] {
  const traits = Object.entries(DVOS_DRIVERS).flatMap(([kind, driver]) => {
    const found = driver.fingerprint();
    return found === null ? [] : [`dvos:${kind}`, ...found];
  });
  return [...new Set(traits)];
}
