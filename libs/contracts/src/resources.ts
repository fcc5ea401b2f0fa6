import { z } from 'zod';
import { NodeLibraries } from './environments.js';
import { CpuProfile } from './linux-cpu.js';
import { LocalizableView } from './views/common.js';

/** Amounts by resource class, the unit of inventories, allocations, quotas and limits. */
export const ResourceAmounts = z.object({
  /** Thousandths of a vCPU. */
  cpuMilli: z.int().min(0).max(10_000_000),
  memoryMiB: z.int().min(0).max(1_000_000_000),
  diskGiB: z.int().min(0).max(1_000_000_000),
  networkMbps: z.int().min(0).max(100_000_000),
});
export type ResourceAmounts = z.infer<typeof ResourceAmounts>;

export const RESOURCE_CLASSES = ['cpuMilli', 'memoryMiB', 'diskGiB', 'networkMbps'] as const;
export type ResourceClass = (typeof RESOURCE_CLASSES)[number];

export const NO_RESOURCES: ResourceAmounts = { cpuMilli: 0, memoryMiB: 0, diskGiB: 0, networkMbps: 0 };

/**
 * Memory of a slice that the container of a `mol` or `batch` DRVM needs for itself, in MiB. For a given DRVM, ask
 * `capabilitiesOf(dvos).memoryOverheadMiB`.
 */
export const DVOS_MEMORY_MIB = 160;
/** The smallest slice of memory that a node can give to a DRVM. */
export const MIN_SLICE_MEMORY_MIB = 192;
/** The smallest slice of CPU that a node can give to a DRVM. */
export const MIN_SLICE_CPU_MILLI = 50;

export const NetworkInterface = z.object({
  name: z.string(),
  mac: z.string().nullable(),
  addresses: z.array(z.string()),
  speedMbps: z.number().nullable(),
  state: z.string(),
});
export type NetworkInterface = z.infer<typeof NetworkInterface>;

export const Device = z.object({
  /** Stable within the node, for instance `block:vda` or `pci:0000:00:04.0`. */
  id: z.string(),
  kind: z.enum(['block', 'pci', 'usb', 'gpu', 'character', 'folder']),
  name: z.string(),
  path: z.string().nullable(),
  sizeBytes: z.number().nullable(),
  traits: z.array(z.string()),
});
export type Device = z.infer<typeof Device>;

/** A public key, in base64. */
export const WireGuardKey = z
  .string()
  .regex(/^[A-Za-z0-9+/]{43}=$/)
  .meta({ example: `${'A'.repeat(43)}=` });

/** What an agent tells the operator about its node. */
export const NodeNote = z.object({
  text: LocalizableView,
  /** The kind of DVOS that the note is about; absent if it is about the node. */
  kind: z.string().optional(),
  /** With `kind`. `obstacle` and `pending`: the kind is not offered. `no-migration`: it is, but its tasks cannot move. */
  code: z.string().optional(),
});
export type NodeNote = z.infer<typeof NodeNote>;

/** What an agent found on its host, and the share of it that it offers to DRVMs. */
export const NodeInventory = z.object({
  hostname: z.string(),
  /** The same for all agents on one running host, and for no others. */
  hostId: z.string().max(100).optional(),
  arch: z.string(),
  os: z.string(),
  kernel: z.string(),
  cpuModel: z.string(),
  /** Decides where native programs can move. Absent from agents before 0.3.0. */
  cpu: CpuProfile.optional(),
  /** Software environments are solved for these. Absent from agents before 0.5.0. */
  libraries: NodeLibraries.optional(),
  /** All of the host. */
  host: ResourceAmounts,
  /** What this agent offers (the whole host, or a share of it where several agents live on one host). */
  offered: ResourceAmounts,
  /** What all DRVMs together may take of its storage pool. */
  poolGiB: ResourceAmounts.shape.diskGiB.optional(),
  /** Absent if it cannot encrypt the private networks of DRVMs. */
  wireGuardKey: WireGuardKey.optional(),
  interfaces: z.array(NetworkInterface),
  devices: z.array(Device),
  traits: z.array(z.string()),
  /** How strongly this node can keep a container to its limits, in words a person reads. */
  enforcement: z.object({
    cpu: z.enum(['cgroup-v2', 'cgroup-v1', 'fuel-only']),
    memory: z.enum(['cgroup-v2', 'cgroup-v1', 'kernel-only']),
    namespaces: z.array(z.string()),
    user: z.enum(['own-uid', 'shared-uid']),
    notes: z.array(z.string()),
  }),
  /** `enforcement.notes` with their ids and codes. Read them with `notesOf`. */
  notes: z.array(NodeNote).optional(),
  agentVersion: z.string(),
});
export type NodeInventory = z.infer<typeof NodeInventory>;
