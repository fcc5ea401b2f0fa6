import type { Lease, Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

type Writer = Pick<Transaction, 'lease'>;
type NewLease = Prisma.LeaseUncheckedCreateInput;
type LeaseColumns = Pick<
  Lease,
  'startsAt' | 'endsAt' | 'keepSeconds' | 'idleAction' | 'idleAfterSeconds' | 'warnedSeconds'
>;
export type LeaseChange = Prisma.LeaseUpdateManyMutationInput;

const REACTIVATED = { state: 'active', endedAt: null, isHeld: false, generation: { increment: 1 } };

/** Every write to the table `lease`. The caller owns the transaction. */
export const leaseRepository = {
  create: (tx: Writer, data: NewLease): Promise<unknown> =>
    tx.lease.create({ data, select: { drvmId: true } }),

  /** A DRVM that has a lease keeps it. */
  createMissing: (
    tx: Transaction,
    tenantId: string,
    drvmIds: readonly string[],
    terms: LeaseColumns,
  ): Promise<unknown> =>
    tx.$executeRaw`
      INSERT INTO lease (drvm_id, tenant_id, starts_at, ends_at, keep_seconds, idle_action, idle_after_seconds, warned_seconds)
      SELECT unnest(${drvmIds}::uuid[]), ${tenantId}::uuid, terms.* FROM json_to_record(${JSON.stringify(terms)}::json)
        AS terms ("startsAt" timestamptz, "endsAt" timestamptz, "keepSeconds" int, "idleAction" text, "idleAfterSeconds" int, "warnedSeconds" int)
      ON CONFLICT DO NOTHING`,

  reviseAll: (tx: Writer, where: Prisma.LeaseWhereInput, data: LeaseChange): Promise<unknown> =>
    tx.lease.updateMany({ where, data: { ...data, generation: { increment: 1 } } }),

  /** Creates the lease, or replaces its terms and resets its idle time. `startsAt` applies to a replaced one. */
  set(tx: Writer, { drvmId, tenantId, ...terms }: NewLease, startsAt: Date): Promise<Lease> {
    const update = { ...terms, ...REACTIVATED, startsAt, idleSince: null, idleActedAt: null };
    return tx.lease.upsert({ where: { drvmId }, create: { drvmId, tenantId, ...terms }, update });
  },

  /** Changes terms other than its end, and resets its idle time. One that has ended stays so. */
  revise(tx: Writer, drvmId: string, terms: LeaseChange): Promise<Lease> {
    const data = { ...terms, idleSince: null, idleActedAt: null, generation: { increment: 1 } };
    return tx.lease.update({ where: { drvmId }, data });
  },

  extend(tx: Writer, drvmId: string, endsAt: Date, warnedSeconds: number | null): Promise<Lease> {
    const data = { endsAt, warnedSeconds, extensions: { increment: 1 }, ...REACTIVATED };
    return tx.lease.update({ where: { drvmId }, data });
  },

  setIdleSince: (tx: Writer, drvmId: string, idleSince: Date | null): Promise<unknown> =>
    tx.lease.updateMany({ where: { drvmId }, data: { idleSince } }),

  setNotice: (tx: Writer, drvmIds: string[], notice: string): Promise<unknown> =>
    tx.lease.updateMany({ where: { drvmId: { in: drvmIds } }, data: { notice } }),

  /** @returns false if the lease was changed or removed since it was read */
  async updateIfUnchanged(tx: Writer, { drvmId, generation }: Lease, data: LeaseChange): Promise<boolean> {
    return (await tx.lease.updateMany({ where: { drvmId, generation }, data })).count > 0;
  },

  remove: (tx: Writer, drvmId: string): Promise<Lease> => tx.lease.delete({ where: { drvmId } }),

  /** Those that have ended get their whole keep period again. */
  releaseHeld: (tx: Transaction): Promise<unknown> =>
    tx.$executeRaw`UPDATE lease SET is_held = false, generation = generation + 1, idle_since = NULL,
      ended_at = CASE WHEN state = 'ended' THEN greatest(ended_at, now()) END WHERE is_held`,

  async removeIfExpired(tx: Writer, drvmId: string): Promise<boolean> {
    return (await tx.lease.deleteMany({ where: { drvmId, endsAt: { lte: new Date() } } })).count > 0;
  },
};
