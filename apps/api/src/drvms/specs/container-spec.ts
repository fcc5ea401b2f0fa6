import {
  Amounts,
  CDI_PREFIX,
  type ContainerSpec,
  capabilitiesOf,
  DEVICES_PER_CONTAINER,
  DrvsError,
  DvosKind,
  type GivenDevice,
  type IncomingMove,
  isDiskImage,
  isSiteTree,
  isWritableFolder,
  type LinuxSpec,
  MAX_ACCOUNTS,
  MIN_SLICE_CPU_MILLI,
  MIN_SLICE_MEMORY_MIB,
  type NetworkGrants,
  type ParkedSlice,
  type QueueNode,
  type ResourceAmounts,
  type SliceLoans,
  StorageVersion,
  type Tuning,
  UNVERSIONED,
} from '@drvs/contracts';
import { isFenced } from '../../cluster/nodes/fenced.js';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { fromAmounts } from '../../platform/resources/amounts.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import { addressOf } from '../model/drvm-address.js';
import { environmentSpecOf, WITH_CURRENT_VERSION } from '../model/drvm-environment.js';
import { digestOf } from '../model/drvm-image.js';
import { recordedOwnerId } from '../model/drvm-owner.js';
import { recordedShareOf, WITH_GROUP, WITH_SITE_ACCOUNTS } from '../model/recorded-shares.js';
import { UNFINISHED_RESIZE, unfinishedChangesOf } from '../model/resize-changes.js';
import { vmSpecOf } from '../model/vm-spec.js';
import { queueNodeOf, WITH_FEATURES } from './queue-nodes.js';

const MAX_NAME = 64;
/** A replicated DRVM is created with three slices at least, and those are numbered from 0. */
const FOUNDERS = [0, 1, 2];

export const WITH_SPEC = {
  tenant: {
    select: {
      name: true,
      folders: true,
      outbound: true,
      proxy: true,
      users: WITH_SITE_ACCOUNTS,
      images: { select: { name: true, digest: true, files: true }, orderBy: { name: 'asc' } },
      environments: {
        where: { courseId: null },
        select: { name: true, ...WITH_CURRENT_VERSION.select },
        orderBy: { name: 'asc' },
      },
    },
  },
  slices: {
    include: {
      node: {
        select: {
          ...WITH_FEATURES,
          id: true,
          agentVersion: true,
          wantedState: true,
          cordon: true,
          lastSeenAt: true,
          maintenanceAt: true,
          wireGuardKey: true,
          failure: { select: { phase: true } },
        },
      },
    },
    orderBy: { index: 'asc' },
  },
  devices: { include: { device: true }, orderBy: { id: 'asc' } },
  ports: { orderBy: { port: 'asc' } },
  departures: {
    select: {
      ceiling: true,
      deviceKeys: true,
      node: {
        select: {
          ...WITH_FEATURES,
          wantedState: true,
          cordon: true,
          devices: { where: { type: 'gpu' }, select: { key: true, traits: true } },
        },
      },
      toNode: { select: { name: true } },
    },
    orderBy: { id: 'asc' },
  },
  operations: UNFINISHED_RESIZE,
  shares: WITH_GROUP,
  users: {
    where: { leftAt: { not: null } },
    orderBy: [{ leftAt: 'desc' }, { userId: 'asc' }],
    take: MAX_ACCOUNTS,
  },
  owner: { select: { role: true, restricted: true } },
  seat: { select: { id: true } },
  environmentRow: WITH_CURRENT_VERSION,
} satisfies Prisma.DrvmInclude;

export type SpecifiedDrvm = Prisma.DrvmGetPayload<{ include: typeof WITH_SPEC }>;

export function findSpecifiedDrvm(tx: Pick<Transaction, 'drvm'>, id: string): Promise<SpecifiedDrvm | null> {
  return tx.drvm.findUnique({ where: { id }, include: WITH_SPEC });
}

export async function specifiedDrvm(tx: Pick<Transaction, 'drvm'>, id: string): Promise<SpecifiedDrvm> {
  const drvm = await findSpecifiedDrvm(tx, id);
  if (drvm) return drvm;
  throw new DrvsError('NotFound', 'The DRVM no longer exists', { hint: 'It was deleted meanwhile.' });
}

/**
 * What the container of a slice is to run under: the limits in force (with what is borrowed or lent), and as peers all
 * slices that are prepared and not on their way out. Its generation is the slice's own.
 * @param limits instead of those that the ledger says are in force
 */
export function specOf(drvm: SpecifiedDrvm, index: number, limits?: ResourceAmounts): ContainerSpec {
  const own = drvm.slices.find((slice) => slice.index === index);
  if (!own?.certificate || drvm.authorityCertificate === null) {
    throw new DrvsError('Internal', `slice ${index} of ${drvm.name} has no certificate`);
  }
  const { outbound, proxy } = drvm.tenant;
  const loans = own.loans as SliceLoans | null;
  return {
    drvmId: drvm.id,
    drvmName: drvm.name,
    dvos: DvosKind.parse(drvm.dvos),
    generation: Number(own.specGeneration),
    index,
    home: drvm.homeIndex,
    homeEpoch: drvm.homeEpoch,
    ...(drvm.replicas > 1 ? { replication: { replicas: drvm.replicas, founders: FOUNDERS } } : {}),
    ...(drvm.state === 'creating' && drvm.storageVersion === null
      ? {}
      : { storage: { version: StorageVersion.parse(drvm.storageVersion ?? UNVERSIONED) } }),
    ...(drvm.stops > 0 && { stops: drvm.stops }),
    ...(drvm.discardedAtStop === drvm.stops && { discardedAtStop: drvm.stops }),
    limits: loans ? withLoans(limits ?? heldOf(own), loans) : (limits ?? heldOf(own)),
    tuning: tuningOf(drvm),
    ...(drvm.linuxNumber !== null && {
      linux: {
        number: drvm.linuxNumber,
        image: digestOf(drvm.image),
        homeGiB: pooledDiskGiB(drvm),
        ...peopleSettingsOf(drvm.request),
        ...(loans && { loans }),
        ...grantsOf(drvm),
        ...otherEnvironmentsOf(drvm),
        ...formerUsersOf(drvm),
        ...drainedSlicesOf(drvm),
        ...(capabilitiesOf(drvm.dvos).slurmJobs && { nodes: queueNodesOf(drvm) }),
        ...(drvm.environment !== null && {
          environment: environmentSpecOf(drvm.environment, drvm.environmentRow),
        }),
      },
      ...(capabilitiesOf(drvm.dvos).guests && { vm: vmSpecOf(drvm) }),
      site: { folders: siteFoldersOf(drvm), outbound, proxy },
    }),
    definition: {
      tenant: drvm.tenant.name,
      request: { ...(drvm.request as object), ...(drvm.isPrivate && { ownerId: recordedOwnerId(drvm) }) },
      nextSliceIndex: drvm.nextSliceIndex,
      guaranteed: guaranteedOf(own),
      ceiling: ceilingOf(own),
      exclusive: own.exclusive,
      deviceKeys: deviceKeysOn(drvm, own.nodeId),
      parked: parkedSlicesOf(drvm, index),
      ...(own.incoming !== null && { incoming: own.incoming as IncomingMove }),
      ...(drvm.operations.length > 0 && { resize: drvm.operations.flatMap(unfinishedChangesOf) }),
      ...drainSuspensionOf(drvm),
      ...((drvm.isPrivate || drvm.shares.length > 0) && { shares: drvm.shares.map(recordedShareOf) }),
    },
    devices: drvm.devices
      .flatMap(({ nodeId, device }) => (nodeId === own.nodeId ? givenOf(device) : []))
      .slice(0, DEVICES_PER_CONTAINER),
    network: networkOf(drvm, own.nodeId),
    peers: drvm.slices
      .filter(({ leaving, host, port }) => !leaving && host !== null && port !== null)
      .filter((peer) => peer === own || !isEvicted(drvm, peer))
      .map((peer) => ({
        index: peer.index,
        nodeId: peer.nodeId,
        nodeName: peer.node.name,
        host: peer.host!,
        port: peer.port!,
        ...(peer.node.wantedState === 'active' ? {} : { isClosed: true }),
        ...(drvm.linuxNumber !== null && peer.node.wireGuardKey
          ? { wireGuardKey: peer.node.wireGuardKey }
          : {}),
        ...(capabilitiesOf(drvm.dvos).slurmJobs &&
          peer.node.maintenanceAt && { maintenanceAt: peer.node.maintenanceAt.getTime() }),
        ...(peer.retiring ? { isRetiring: true, isClosed: true } : {}),
        ...(capabilitiesOf(drvm.dvos).spreadFiles ? { diskGiB: peer.heldDiskGiB } : {}),
      })),
    authorityCertificate: drvm.authorityCertificate,
    certificate: own.certificate,
  };
}

/** A lender to jobs keeps its CPU limit: its queue leaves the lent CPUs idle, and its logins may use them. */
function withLoans(held: ResourceAmounts, { lent, borrowed, toClasses }: SliceLoans): ResourceAmounts {
  const ownMiB = Math.max(
    MIN_SLICE_MEMORY_MIB,
    held.memoryMiB - lent.memoryMiB - (toClasses?.memoryMiB ?? 0),
  );
  const ownMilli = toClasses
    ? Math.max(MIN_SLICE_CPU_MILLI, held.cpuMilli - toClasses.cpuMilli)
    : held.cpuMilli;
  return {
    ...held,
    cpuMilli: borrowed.reduce((sum, { cpuMilli }) => sum + cpuMilli, ownMilli),
    memoryMiB: borrowed.reduce((sum, { memoryMiB }) => sum + memoryMiB, ownMiB),
  };
}

function networkOf(drvm: SpecifiedDrvm, nodeId: string): NetworkGrants {
  const ports = drvm.ports.filter((port) => port.nodeId === nodeId);
  const restricted = ports.flatMap(({ port, target: to, sources: from }) =>
    from.length > 0 ? { port, to, from } : [],
  );
  const address = addressOf(drvm);
  return {
    outbound: drvm.outbound,
    publish: ports.flatMap(({ port, target: to, sources }) => (sources.length === 0 ? { port, to } : [])),
    ...(restricted.length > 0 && { restricted }),
    ...(address && { address }),
  };
}

const deviceKeysOn = ({ devices }: SpecifiedDrvm, nodeId: string): string[] =>
  devices.flatMap((given) => (given.nodeId === nodeId ? given.device.key : []));

const isParked = ({ leaving, host, parking }: SpecifiedDrvm['slices'][number]): boolean =>
  parking === 'empty' && (leaving || host === null);

/** These slices are missing from the peers, so an adoption would not find them. */
function parkedSlicesOf(drvm: SpecifiedDrvm, ownIndex: number): ParkedSlice[] {
  return drvm.slices
    .filter(
      (slice) => slice.index !== ownIndex && (isParked(slice) || (!slice.leaving && isEvicted(drvm, slice))),
    )
    .map((slice) => ({
      index: slice.index,
      nodeName: slice.node.name,
      guaranteed: guaranteedOf(slice),
      ceiling: ceilingOf(slice),
      deviceKeys: deviceKeysOn(drvm, slice.nodeId),
    }));
}

/** The spec of a resume lacks it, although the slice is unparked only afterwards. */
function drainSuspensionOf({ wantedState, suspendedAt, slices }: SpecifiedDrvm): { suspendedFor?: number[] } {
  const suspendedFor = slices.flatMap(({ index, parking }) => (parking === 'suspended' ? index : []));
  return wantedState === 'stopped' && suspendedAt !== null && suspendedFor.length > 0 ? { suspendedFor } : {};
}

function drainedSlicesOf({ dvos, departures, slices, devices }: SpecifiedDrvm): Pick<LinuxSpec, 'drained'> {
  if (!capabilitiesOf(dvos).slurmJobs) return {};
  const drained = departures.map(({ node, toNode, ceiling, deviceKeys }) => {
    const { cpuMilli, memoryMiB } = fromAmounts(Amounts.parse(ceiling));
    const gpus = deviceKeys.filter((key) => key.startsWith(CDI_PREFIX)).length;
    return { node: node.name, nowOn: toNode.name, cpuMilli, memoryMiB, gpus };
  });
  for (const slice of slices.filter(isParked)) {
    const { cpuMilli, memoryMiB } = ceilingOf(slice);
    const gpus = devices.filter(
      ({ nodeId, device }) => nodeId === slice.nodeId && device.key.startsWith(CDI_PREFIX),
    );
    drained.push({ node: slice.node.name, nowOn: '', cpuMilli, memoryMiB, gpus: gpus.length });
  }
  return drained.length === 0 ? {} : { drained };
}

function queueNodesOf({ slices, departures, devices }: SpecifiedDrvm): QueueNode[] {
  const attached = devices.map(({ nodeId, device }) => ({
    node: slices.find((slice) => slice.nodeId === nodeId)?.node.name,
    device,
  }));
  const detached = departures.flatMap(({ node, deviceKeys }) =>
    node.devices.flatMap((device) => (deviceKeys.includes(device.key) ? { node: node.name, device } : [])),
  );
  const byNode = Map.groupBy([...attached, ...detached], ({ node }) => node);
  const nodes = new Map([...slices, ...departures].map(({ node }) => [node.name, node]));
  return [...nodes].map(([name, node]) =>
    queueNodeOf(
      node,
      byNode.get(name)?.map(({ device }) => device),
    ),
  );
}

/** The department's site accounts and images, for a DRVM that can use them. */
function grantsOf({
  dvos,
  request,
  tenant,
  shares,
}: SpecifiedDrvm): Pick<LinuxSpec, 'siteAccounts' | 'images'> {
  const images = tenant.images
    .filter((image) => !isDiskImage(image))
    .map(({ name, digest }) => ({ name, digest }));
  return {
    ...(peopleSettingsOf(request).accounts === 'site' && {
      siteAccounts: [tenant, ...shares.flatMap((share) => share.tenant ?? [])].flatMap(({ users }) =>
        users.map(({ siteAccount }) => siteAccount!),
      ),
    }),
    ...(capabilitiesOf(dvos).slurmJobs && images.length > 0 && { images }),
  };
}

function formerUsersOf({
  users,
  seat,
}: SpecifiedDrvm): Pick<LinuxSpec, 'formerUsers' | 'endsWorkOfFormerUsers'> {
  if (users.length === 0) return {};
  return {
    formerUsers: users.map(({ userId: id, name, hasNamesake }) => ({ id, ...(!hasNamesake && { name }) })),
    ...(seat && { endsWorkOfFormerUsers: true }),
  };
}

const isRestricted = ({ owner, seat }: SpecifiedDrvm): boolean =>
  owner ? owner.role === 'member' && owner.restricted : seat !== null;

/** Restricted members see only their own environment, and only a supra-administrator chooses the software of site accounts. */
function otherEnvironmentsOf(drvm: SpecifiedDrvm): Pick<LinuxSpec, 'otherEnvironments'> {
  const others = drvm.tenant.environments.filter(({ name }) => name !== drvm.environment);
  const isOffered =
    capabilitiesOf(drvm.dvos).slurmJobs &&
    !isRestricted(drvm) &&
    peopleSettingsOf(drvm.request).accounts !== 'site';
  if (!isOffered || others.length === 0) return {};
  return { otherEnvironments: others.map((row) => environmentSpecOf(row.name, row)) };
}

/** With the site's accounts, the file server's permissions keep departments apart. */
const hidesWritableFolders = ({ request, shares }: SpecifiedDrvm): boolean =>
  peopleSettingsOf(request).accounts === 'personal' && shares.some(({ tenantId }) => tenantId !== null);

/** The writable folders hold the department's own work, which restricted members and other departments must not reach. A tree's permissions mean something only to the site's accounts. */
function siteFoldersOf(drvm: SpecifiedDrvm): string[] {
  const hasSiteAccounts = peopleSettingsOf(drvm.request).accounts === 'site';
  const folders = drvm.tenant.folders.filter((folder) => hasSiteAccounts || !isSiteTree(folder));
  return isRestricted(drvm) || hidesWritableFolders(drvm)
    ? folders.filter((folder) => !isWritableFolder(folder))
    : folders;
}

/**
 * A slice of a DRVM with pooled files is no peer while its node is fenced. That is how the others learn that its programs
 * have ended, and may be started again.
 */
export const isEvicted = ({ dvos }: SpecifiedDrvm, { node }: SpecifiedDrvm['slices'][number]): boolean =>
  capabilitiesOf(dvos).pooledFiles && isFenced(node);

/** Leaving slices count until the ledger releases them, so the sum never dips during a change. */
const pooledDiskGiB = ({ slices }: SpecifiedDrvm): number =>
  slices.reduce((sum, { heldDiskGiB }) => sum + heldDiskGiB, 0);

export const tuningOf = ({ cpuWeight, pinnedCpus, diskMiBps }: SpecifiedDrvm): Tuning => ({
  cpuWeight,
  cpus: pinnedCpus.length > 0 ? pinnedCpus : null,
  diskMiBps,
});

/** Programs see devices with a file of their own on the host; others are given in the ledger alone. */
export function givenOf(device: SpecifiedDrvm['devices'][number]['device']): GivenDevice[] {
  const { key, type, path, present, sizeBytes } = device;
  const isDisk = type === 'block' && sizeBytes !== null;
  const isFolder = type === 'folder';
  if (!(isDisk || isFolder || type === 'character') || path === null || !present) return [];
  const name = key
    .replace(/^(character|block|folder):/, '')
    .replace(/[^A-Za-z0-9._+-]/g, '-')
    .replace(/^[^A-Za-z0-9]+/, '')
    .slice(0, MAX_NAME);
  return name === ''
    ? []
    : [{ key, name, path, ...(isDisk && { diskBytes: Number(sizeBytes) }), ...(isFolder && { isFolder }) }];
}

type SliceAmounts = ResourceAmounts &
  Record<`${'ceiling' | 'held'}${Capitalize<keyof ResourceAmounts>}`, number>;

export const guaranteedOf = (slice: SliceAmounts): ResourceAmounts => ({
  cpuMilli: slice.cpuMilli,
  memoryMiB: slice.memoryMiB,
  diskGiB: slice.diskGiB,
  networkMbps: slice.networkMbps,
});

export const ceilingOf = (slice: SliceAmounts): ResourceAmounts => ({
  cpuMilli: slice.ceilingCpuMilli,
  memoryMiB: slice.ceilingMemoryMiB,
  diskGiB: slice.ceilingDiskGiB,
  networkMbps: slice.ceilingNetworkMbps,
});

export const ceilingColumns = (ceiling: ResourceAmounts) => ({
  ceilingCpuMilli: ceiling.cpuMilli,
  ceilingMemoryMiB: ceiling.memoryMiB,
  ceilingDiskGiB: ceiling.diskGiB,
  ceilingNetworkMbps: ceiling.networkMbps,
});

export const heldOf = (slice: SliceAmounts): ResourceAmounts => ({
  cpuMilli: slice.heldCpuMilli,
  memoryMiB: slice.heldMemoryMiB,
  diskGiB: slice.heldDiskGiB,
  networkMbps: slice.heldNetworkMbps,
});

/** What a slice has, and what it is to have. */
export interface SliceTerms {
  guaranteed: ResourceAmounts;
  ceiling: ResourceAmounts;
  held: ResourceAmounts;
}

export const termsOf = (slice: SliceAmounts): SliceTerms => ({
  guaranteed: guaranteedOf(slice),
  ceiling: ceilingOf(slice),
  held: heldOf(slice),
});

export const termColumns = ({ guaranteed, ceiling, held }: SliceTerms): SliceAmounts => ({
  ...guaranteed,
  ...ceilingColumns(ceiling),
  heldCpuMilli: held.cpuMilli,
  heldMemoryMiB: held.memoryMiB,
  heldDiskGiB: held.diskGiB,
  heldNetworkMbps: held.networkMbps,
});
