import { X509Certificate } from 'node:crypto';
import {
  type CampusAddress,
  type ContainerSpec,
  type Localizable,
  msg,
  type ParkedSlice,
  pemBlocks,
  type ResizeChange,
} from '@drvs/contracts';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { Prisma } from '../../gen/client.js';
import type { SecretBox } from '../../platform/config/secret-box.js';
import type { Transaction } from '../../platform/database/database.js';
import { isPresent } from '../../platform/resources/parking.js';
import { endLoansOf } from '../allocations/loan-ledger.js';
import { addressColumns } from '../model/drvm-address.js';
import { replacementAuthority } from '../model/sealed-authority.js';
import { deviceRepository } from '../repositories/device.repository.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { leaseRepository } from '../repositories/lease.repository.js';
import { portRepository } from '../repositories/port.repository.js';
import { recordAdoption } from '../repositories/tombstones.js';
import { type SpecifiedDrvm, termColumns } from '../specs/container-spec.js';
import { adoptAccess } from './adopted-access.js';
import type { AdoptionPlan, Candidate } from './adoption-plan.js';
import { quarantineRepository } from './quarantine.repository.js';

export interface Adoption extends AdoptionPlan {
  drvmId: string;
  name: string;
  tenantId: string;
  recorded: SpecifiedDrvm | null;
  /** Copies that are no part of the DRVM and hold no files. */
  leftovers: { nodeId: string; sliceIndex: number }[];
  /** Missing slices whose nodes are connected but empty: they are created anew. */
  wiped: { index: number; nodeId: string }[];
  /** They are recorded as parked, and start as soon as their nodes are in service. */
  parked: (ParkedSlice & { nodeId: string })[];
  /** The changes of an unfinished resize, with this database's ids of their nodes. */
  resize: ResizeChange[];
}

/** Makes the database say what the nodes hold. @returns warnings about what could not be restored */
export async function writeAdoption(
  tx: Transaction,
  secrets: SecretBox,
  adoption: Adoption,
): Promise<Localizable[]> {
  const { drvmId, tenantId, recorded, latest, members, wiped } = adoption;
  // Its slices are recorded anew at their full size, which includes what they have lent.
  await endLoansOf(tx, drvmId);
  const authority = await writeDrvm(tx, secrets, adoption);
  const warnings = latest && recorded ? await adoptAccess(tx, recorded, latest) : [];
  const adopted = members.filter(({ reason }) => latest || reason !== null);
  const nodeIds = adopted.map(({ nodeId }) => nodeId);
  const replaced = { drvmId, ...(!latest && { nodeId: { in: nodeIds } }) };
  // A copy knows only the ports and devices of its own node.
  await portRepository.unpublish(tx, { drvmId, nodeId: { in: nodeIds } });
  await deviceRepository.detach(tx, { drvmId, nodeId: { in: nodeIds } });
  await sliceRepository.remove(tx, replaced);
  await sliceRepository.remove(tx, { drvmId, index: { in: adopted.map(({ spec }) => spec.index) } });
  await recordAdoption(tx, drvmId, nodeIds, adoption.leftovers);
  for (const member of adopted) {
    const { spec, nodeId, wanted } = member;
    const { host, port } = spec.peers.find(({ index }) => index === spec.index) ?? {};
    const certificate = isSignedBy(spec.certificate, authority) ? spec.certificate : null;
    await sliceRepository.create(tx, {
      drvmId,
      tenantId,
      nodeId,
      index: spec.index,
      host,
      port,
      certificate,
      parking: wanted === 'stopped' ? waitingFor(adoption, member) : null,
      containerState: wanted === 'running' ? 'starting' : 'stopped',
      ...termsIn(spec),
    });
    warnings.push(...(await writeGrants(tx, adoption, member)));
  }
  if (latest) {
    for (const slice of wiped) {
      const { host, port } = latest.peers.find(({ index }) => index === slice.index) ?? {};
      await sliceRepository.create(tx, { drvmId, tenantId, ...slice, host, port, ...termsIn(latest) });
    }
    for (const slice of adoption.parked) warnings.push(...(await writeParked(tx, adoption, slice)));
    // The lease may have been extended since the dump, and its end would delete the DRVM.
    const hadExpired = await leaseRepository.removeIfExpired(tx, drvmId);
    if (hadExpired) warnings.push(msg`its lease had ended according to the database, and was removed`);
  }
  await drvmRepository.markAdopted(tx, drvmId);
  await sliceRepository.renewSpecsOfDrvm(tx, drvmId);
  await quarantineRepository.remove(tx, { drvmId, nodeId: { in: nodeIds } });
  await quarantineRepository.markDetached(tx, drvmId);
  return warnings;
}

/** @returns the certificates of its authorities */
async function writeDrvm(tx: Transaction, secrets: SecretBox, adoption: Adoption): Promise<string> {
  const { drvmId: id, name, tenantId, recorded, latest, home, primary, members } = adoption;
  const indexes = members.flatMap(({ spec }) => spec.peers.map(({ index }) => index + 1));
  const data = {
    name,
    homeIndex: home.index,
    homeEpoch: home.epoch,
    nextSliceIndex: Math.max(
      recorded?.nextSliceIndex ?? 0,
      latest?.definition?.nextSliceIndex ?? 0,
      ...new Set(indexes),
      ...adoption.parked.map(({ index }) => index + 1),
    ),
    generation: (recorded?.generation ?? 0) + 1,
    ...(latest && {
      dvos: latest.dvos,
      linuxNumber: latest.linux?.number ?? null,
      storageVersion: latest.storage?.version ?? Prisma.DbNull,
      stops: latest.stops ?? 0,
      wantedState: primary.wanted,
      state: primary.wanted,
      ...(latest.definition?.suspendedFor && { suspendedAt: recorded?.suspendedAt ?? new Date() }),
      ...(primary.wanted === 'running' && { suspendedAt: null }),
      detail: '',
      request: {
        ...((latest.definition?.request ?? recorded?.request) as Prisma.InputJsonObject),
        replicas: latest.replication?.replicas ?? 1,
      },
      outbound: latest.network?.outbound ?? [],
      ...addressColumns(await unlessTaken(tx, id, latest.network?.address)),
      cpuWeight: latest.tuning?.cpuWeight ?? null,
      pinnedCpus: latest.tuning?.cpus ?? [],
      diskMiBps: latest.tuning?.diskMiBps ?? null,
      ...(latest.authorityCertificate !== recorded?.authorityCertificate &&
        (await replacementAuthority(secrets, id, latest.authorityCertificate))),
    }),
  };
  const row = await drvmRepository.adopt(tx, id, tenantId, data);
  return row.authorityCertificate ?? '';
}

/** A spec of the first release has only the limits in force. */
function termsIn({ definition, limits }: ContainerSpec) {
  const { guaranteed = limits, ceiling = limits, exclusive = false } = definition ?? {};
  return { ...termColumns({ guaranteed, ceiling, held: guaranteed }), exclusive };
}

/** A DRVM that a drain has suspended still resumes with its node. */
function waitingFor({ recorded, latest }: Adoption, { nodeId, spec }: Candidate): string | null {
  if (latest?.definition?.suspendedFor?.includes(spec.index)) return 'suspended';
  return recorded?.slices.find((slice) => slice.nodeId === nodeId && isPresent(slice))?.parking ?? null;
}

async function writeParked(
  tx: Transaction,
  { drvmId, tenantId, latest }: Adoption,
  { index, nodeId, nodeName, guaranteed, ceiling, deviceKeys }: Adoption['parked'][number],
): Promise<Localizable[]> {
  const owner = { drvmId, tenantId, nodeId };
  await deviceRepository.detach(tx, { drvmId, nodeId });
  await sliceRepository.create(tx, {
    ...owner,
    index,
    parking: 'empty',
    containerState: 'parked',
    exclusive: latest?.definition?.exclusive,
    ...termColumns({ guaranteed, ceiling, held: guaranteed }),
  });
  return attachDevices(tx, owner, nodeName, deviceKeys);
}

async function writeGrants(
  tx: Transaction,
  { drvmId, tenantId }: Adoption,
  { spec, nodeId, node }: Candidate,
): Promise<Localizable[]> {
  const warnings: Localizable[] = [];
  const owner = { drvmId, tenantId, nodeId };
  const { publish = [], restricted = [] } = spec.network ?? {};
  for (const { port, to, from } of [...publish.map((each) => ({ ...each, from: [] })), ...restricted]) {
    const isPublished = await portRepository.publishIfFree(tx, { ...owner, port, target: to, sources: from });
    if (!isPublished) warnings.push(msg`port ${port} of ${node} is published by another DRVM`);
  }
  const keys = spec.definition?.deviceKeys ?? spec.devices?.map((device) => device.key) ?? [];
  return [...warnings, ...(await attachDevices(tx, owner, node, keys))];
}

/** @returns a warning for each device that is not free */
async function attachDevices(
  tx: Transaction,
  owner: Record<'drvmId' | 'tenantId' | 'nodeId', string>,
  node: string,
  keys: readonly string[],
): Promise<Localizable[]> {
  const { nodeId } = owner;
  const warnings: Localizable[] = [];
  for (const key of keys) {
    const device = await tx.providedDevice.findFirst({ where: { nodeId, key, present: true, reserved: 0 } });
    const isAttached = device && (await deviceRepository.attachIfFree(tx, { ...owner, deviceId: device.id }));
    if (!isAttached) warnings.push(msg`device ${key} of ${node} is not available`);
  }
  return warnings;
}

const isSignedBy = (certificate: string, authorities: string): boolean =>
  pemBlocks(authorities).some((authority) =>
    new X509Certificate(certificate).verify(new X509Certificate(authority).publicKey),
  );

/** The restored database may have given a copy's address to another DRVM. */
async function unlessTaken(
  tx: Transaction,
  id: string,
  campus: CampusAddress | undefined,
): Promise<CampusAddress | undefined> {
  const isTaken =
    campus && (await tx.drvm.count({ where: { address: campus.address, id: { not: id } } })) > 0;
  return isTaken ? undefined : campus;
}
