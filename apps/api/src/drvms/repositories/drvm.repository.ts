import { type DrvmView, type Localizable, reviveMessage, textFields, usableDiskGiB } from '@drvs/contracts';
import type pg from 'pg';
import { sliceStateOf } from '../../cluster/slices/slice-state.js';
import type { Drvm, DrvmState, DrvmWantedState, Node, Prisma, Slice, Tenant } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import { environmentOf } from '../model/drvm-environment.js';
import { protectionOf } from '../model/protection.js';
import type { sealedAuthority } from '../model/sealed-authority.js';
import { guestSettingsOf } from '../model/vm-spec.js';

/** A transaction, or the client itself for a write that stands alone. */
type Writer = Pick<Transaction, 'drvm'>;
type Columns<Name extends keyof Prisma.DrvmUpdateManyMutationInput> = Pick<
  Prisma.DrvmUpdateManyMutationInput,
  Name
>;
type SealedAuthority = ReturnType<typeof sealedAuthority>;

/** The columns that `drvmViewOf` needs; the most frequent reads select only these. */
export const DRVM_FIELDS = [
  'id',
  'name',
  'isPrivate',
  'onDemand',
  'suspendedAt',
  'replicate',
  'dvos',
  'image',
  'state',
  'detail',
  'detailText',
  'createdAt',
  'generation',
  'replicas',
  'request',
  'homeEpoch',
  'replicaReport',
] as const;
/** Their values in a new row, which the response to a creation uses without reading the row back. */
export const INITIAL_COLUMNS = {
  state: 'creating',
  suspendedAt: null,
  generation: 1,
  homeEpoch: 0,
  replicaReport: null,
  detailText: null,
} as const;
export const SLICE_FIELDS = [
  'drvmId',
  'index',
  'cpuMilli',
  'memoryMiB',
  'diskGiB',
  'containerState',
  'isolation',
  'isHome',
  'isInStep',
  'ceilingCpuMilli',
  'heldCpuMilli',
] as const;
export type DrvmViewRow = Pick<Drvm, (typeof DRVM_FIELDS)[number]> & {
  tenant: Pick<Tenant, 'name'>;
  owner: { name: string } | null;
  slices: (Pick<Slice, (typeof SLICE_FIELDS)[number]> & {
    node: Pick<Node, 'name'> & Partial<Pick<Node, 'lastSeenAt'>>;
  })[];
};

export function drvmViewOf(row: DrvmViewRow): DrvmView {
  return {
    name: row.name,
    id: row.id,
    tenant: row.tenant.name,
    owner: row.owner?.name ?? null,
    isPrivate: row.isPrivate,
    onDemand: row.onDemand,
    suspended: row.state === 'stopped' && row.suspendedAt !== null,
    replicate: row.replicate,
    dvos: row.dvos,
    image: row.image,
    environment: environmentOf(row.request),
    accounts: (row.request as { accounts?: 'personal' | 'site' }).accounts,
    state: row.state,
    ...textFields('detail', reviveMessage(row.detail, row.detailText)),
    nodes: row.slices.map((slice) => ({
      node: slice.node.name,
      index: slice.index,
      cpu: slice.cpuMilli / 1000,
      memoryMiB: slice.memoryMiB,
      diskGiB: slice.diskGiB,
      state: sliceStateOf(slice, slice.node),
      isolation: slice.isolation,
      isHome: slice.isHome,
      isInStep: slice.isInStep,
      ceilingCpu: slice.ceilingCpuMilli / 1000,
      heldCpu: slice.heldCpuMilli / 1000,
    })),
    replicas: row.replicas,
    ...guestSettingsOf(row),
    usableDiskGiB: usableDiskGiB(row, row.slices),
    protection: protectionOf(row, Date.now()),
    createdAt: row.createdAt.toISOString(),
    generation: row.generation,
  };
}

const NEXT_GENERATION = { generation: { increment: 1 } };

/**
 * A replicated DRVM fails over by itself when a node is lost. A primary is believed about itself; of two, the later one.
 */
const PRIMARIES = {
  name: 'heartbeats-homes',
  text: `WITH homes AS (
      SELECT r.* FROM jsonb_to_recordset($1::jsonb)
          AS r (node_id uuid, drvm_id uuid, home_index int, home_epoch int, in_step jsonb)
        JOIN slice s ON s.drvm_id = r.drvm_id AND s.node_id = r.node_id AND s.slice_index = r.home_index
        JOIN drvm d ON d.id = r.drvm_id AND d.home_epoch <= r.home_epoch
    ), moved AS (
      UPDATE drvm SET home_index = homes.home_index, home_epoch = homes.home_epoch
      FROM homes WHERE drvm.id = homes.drvm_id AND drvm.home_epoch < homes.home_epoch
    )
    UPDATE slice SET is_in_step = homes.in_step @> to_jsonb(slice.slice_index)
    FROM homes WHERE slice.drvm_id = homes.drvm_id
      AND slice.is_in_step <> (homes.in_step @> to_jsonb(slice.slice_index))`,
};

/** Only the current primary is believed. */
const REPLICA_REPORTS = {
  name: 'heartbeats-replicas',
  text: `UPDATE drvm SET replica_report = r.report
    FROM jsonb_to_recordset($1::jsonb) AS r (node_id uuid, drvm_id uuid, report jsonb)
      JOIN slice s ON s.drvm_id = r.drvm_id AND s.node_id = r.node_id AND s.is_home
    WHERE drvm.id = r.drvm_id AND drvm.home_epoch = (r.report ->> 'epoch')::int
      AND drvm.replica_report IS DISTINCT FROM r.report`,
};

/**
 * Versions only grow (jsonb compares arrays of one length by their elements). A primary that reports less than is
 * recorded may run on a rolled-back disk: it gets a new spec, which has the recorded version, and checks its copy.
 */
const STORAGE_VERSIONS = {
  name: 'storage-versions',
  text: `WITH reports AS (
      SELECT s.id, s.drvm_id, r.version FROM jsonb_to_recordset($1::jsonb) AS r ("nodeId" uuid, "drvmId" uuid, version jsonb)
        JOIN slice s ON s.drvm_id = r."drvmId" AND s.node_id = r."nodeId"
    ), raised AS (
      UPDATE drvm SET storage_version = latest.version
      FROM (SELECT DISTINCT ON (drvm_id) drvm_id, version FROM reports ORDER BY drvm_id, version DESC) latest
      WHERE drvm.id = latest.drvm_id AND (storage_version IS NULL OR storage_version < latest.version)
    )
    SELECT reports.id::text FROM reports JOIN drvm d ON d.id = reports.drvm_id WHERE reports.version < d.storage_version`,
};

/**
 * Every write to the table `drvm`, except the insert, which the SQL function `ledger_create` does together with the slices.
 * The caller owns the transaction. A method fails when the DRVM is gone, unless it says otherwise.
 */
export const drvmRepository = {
  /** Raises the generation. Undefined removes the field. */
  async reviseRequest(tx: Transaction, id: string, field: string, value: unknown): Promise<void> {
    await tx.$executeRaw`UPDATE drvm SET generation = generation + 1,
        request = (request - ${field}::text) || ${JSON.stringify({ [field]: value })}::jsonb
      WHERE id = ${id}::uuid`;
  },

  /** It stays private, also without an owner. */
  async passOn(tx: Transaction, id: string, ownerId: string | null): Promise<void> {
    await tx.drvm.update({ where: { id }, data: { ownerId } });
  },

  /** Raises the generation. Null takes the environment away. */
  async setEnvironment(tx: Transaction, ids: readonly string[], name: string | null): Promise<void> {
    await tx.$executeRaw`UPDATE drvm SET generation = generation + 1,
        request = (request - 'environment') || jsonb_strip_nulls(jsonb_build_object('environment', ${name}::text))
      WHERE id = ANY(${ids}::uuid[]) AND environment IS DISTINCT FROM ${name}::text`;
  },

  /** A change that clients and containers must notice: it raises the generation. */
  async revise(
    tx: Writer,
    id: string,
    data: Columns<
      | 'wantedState'
      | 'state'
      | 'detail'
      | 'detailText'
      | 'awaitsRestore'
      | 'request'
      | 'outbound'
      | 'replicaReport'
      | 'suspendedAt'
      | 'suspendedRules'
      | 'stops'
      | 'discardedAtStop'
    > = {},
  ): Promise<void> {
    await tx.drvm.update({ where: { id }, data: { ...data, ...NEXT_GENERATION }, select: { id: true } });
  },

  /** Raises the generation. */
  setLimits(
    tx: Writer,
    id: string,
    limits: Columns<'cpuWeight' | 'pinnedCpus' | 'diskMiBps'>,
  ): Promise<Drvm & { slices: Slice[] }> {
    return tx.drvm.update({
      where: { id },
      data: { ...limits, ...NEXT_GENERATION },
      include: { slices: true },
    });
  },

  /** Null opens it to the whole department. */
  async setOwner(tx: Writer, id: string, ownerId: string | null): Promise<void> {
    await tx.drvm.update({ where: { id }, data: { ownerId, isPrivate: ownerId !== null } });
  },

  /** With null, only its shares and the administrators reach it. */
  async makePrivate(tx: Writer, id: string, ownerId: string | null): Promise<void> {
    await tx.drvm.update({ where: { id }, data: { ownerId, isPrivate: true } });
  },

  async setState(
    tx: Writer,
    id: string,
    data: {
      state: DrvmState;
      wantedState?: DrvmWantedState;
      detail?: string;
      detailText?: Localizable;
      isReleased?: boolean;
      suspendedAt?: null;
    },
  ): Promise<void> {
    await tx.drvm.update({ where: { id }, data });
  },

  /** Does nothing when the DRVM is gone. */
  async setWantedState(tx: Writer, id: string, wantedState: DrvmWantedState): Promise<void> {
    await tx.drvm.updateMany({ where: { id }, data: { wantedState } });
  },

  /** A drain or a backup has found its image useless: it is merely stopped. Does nothing to one that is resuming. */
  async forgetSuspension(tx: Writer, id: string): Promise<void> {
    await tx.drvm.updateMany({ where: { id, wantedState: 'stopped' }, data: { suspendedAt: null } });
  },

  /** A stopped DRVM gives its CPU and memory back if it is on demand, or `always`: at a suspension, or after a failed start. */
  async release(tx: Writer, id: string, always = false): Promise<void> {
    const where = { id, wantedState: 'stopped', ...(!always && { onDemand: true }) } as const;
    await tx.drvm.updateMany({ where, data: { isReleased: true } });
  },

  /** Does nothing when the DRVM is gone. */
  async setStartRefused(tx: Writer, id: string): Promise<void> {
    await tx.drvm.updateMany({ where: { id }, data: { startRefusedAt: new Date() } });
  },

  /** Whether a restore is unfinished, and the grants that it brings. Does nothing when the DRVM is gone. */
  async setRestore(tx: Writer, id: string, data: RestoreColumns): Promise<void> {
    await tx.drvm.updateMany({ where: { id }, data });
  },

  async setNextSliceIndex(tx: Writer, id: string, nextSliceIndex: number): Promise<void> {
    await tx.drvm.update({ where: { id }, data: { nextSliceIndex } });
  },

  async setAuthority(
    tx: Writer,
    id: string,
    data: SealedAuthority | Pick<SealedAuthority, 'authorityCertificate'>,
  ): Promise<void> {
    await tx.drvm.update({ where: { id }, data });
  },

  /** Does nothing when the DRVM has an authority already, or is gone. */
  async setFirstAuthority(tx: Writer, id: string, data: SealedAuthority): Promise<void> {
    await tx.drvm.updateMany({ where: { id, authorityCertificate: null }, data });
  },

  /** Does nothing unless the epoch is later than the recorded one and `condition` holds. */
  async advancePrimary(
    tx: Writer,
    id: string,
    data: { homeIndex: number; homeEpoch: number },
    condition: Prisma.DrvmWhereInput = {},
  ): Promise<void> {
    await tx.drvm.updateMany({ where: { id, homeEpoch: { lt: data.homeEpoch }, ...condition }, data });
  },

  /** Records the primaries that heartbeats report, and which slices are in sync with them. */
  async recordPrimaries(pool: pg.Pool, reports: readonly object[]): Promise<void> {
    await pool.query({ ...PRIMARIES, values: [JSON.stringify(reports)] });
  },

  async recordReplicaReports(pool: pg.Pool, reports: readonly object[]): Promise<void> {
    await pool.query({ ...REPLICA_REPORTS, values: [JSON.stringify(reports)] });
  },

  /** @returns the ids of the slices that reported less than the recorded version */
  async recordStorageVersions(pool: pg.Pool, reports: readonly object[]): Promise<string[]> {
    const { rows } = await pool.query<{ id: string }>({
      ...STORAGE_VERSIONS,
      values: [JSON.stringify(reports)],
    });
    return rows.map(({ id }) => id);
  },

  /** Creates or overwrites the row from the copy that the nodes hold. */
  adopt(
    tx: Writer,
    id: string,
    tenantId: string,
    data: Omit<Prisma.DrvmUncheckedCreateInput, 'id' | 'tenantId'>,
  ): Promise<Drvm> {
    return tx.drvm.upsert({ where: { id }, create: { id, tenantId, ...data }, update: data });
  },

  async markAdopted(tx: Transaction, id: string): Promise<void> {
    await tx.$executeRaw`UPDATE drvm SET adopted_generation = nextval('slice_spec_generation') WHERE id = ${id}::uuid`;
  },

  /** Does nothing when the DRVM is gone. */
  async remove(tx: Writer, id: string): Promise<void> {
    await tx.drvm.deleteMany({ where: { id } });
  },
};

export type RestoreColumns = Columns<
  'awaitsRestore' | 'suspendedAt' | 'outbound' | 'cpuWeight' | 'diskMiBps'
>;
