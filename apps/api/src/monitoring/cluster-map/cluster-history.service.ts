import { DrvsError, type ResourceAmounts } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { NodeObjects } from '../../cluster/nodes/node-objects.js';
import type { Node, Slice } from '../../cluster/nodes/nodes.types.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission, seesWholeCluster } from '../../platform/access/permissions.js';
import { Database } from '../../platform/database/database.js';
import { sumAmounts, toAmounts } from '../../platform/resources/amounts.js';

const DAY_MS = 24 * 3_600_000;
/** What was measured up to so long before a moment counts for it: some steps of the resolution, since one may be missing. */
const FROM_STEPS = { telemetry_10s: '1 minute', telemetry_5min: '11 minutes' } as const;

interface Span extends ResourceAmounts {
  sliceId: string;
  nodeId: string;
  node: string;
  drvmId: string;
  drvm: string;
  tenant: string;
}
interface Measured {
  nodeId: string;
  drvmId: string | null;
  cpu: number;
  memory: number;
  disk: number;
  network: number;
  processes: number;
}

/**
 * The map of the cluster as it was: what DRVMs held by the ledger of usage, what was used as it was measured. Nodes are
 * those that are there now, with what they offer now; one of which nothing was measured then is in the state `unknown`.
 */
@Injectable()
export class ClusterHistory {
  constructor(
    private readonly database: Database,
    private readonly reads: NodeObjects,
  ) {}

  /** @throws DrvsError InvalidInput for a time that is to come */
  async at(actor: Actor, at: Date): Promise<Node[]> {
    requirePermission(actor, 'telemetry:read');
    if (Number.isNaN(at.getTime()) || at.getTime() > Date.now())
      throw new DrvsError('InvalidInput', 'the time is invalid or in the future', {
        field: 'at',
        hint: 'Give a time in the past, such as 2026-12-20T14:30:00Z.',
      });
    const table = at.getTime() > Date.now() - DAY_MS ? 'telemetry_10s' : 'telemetry_5min';
    const { spans, subjects } = await this.database.as(actor, async (tx) => ({
      spans: await tx.$queryRaw<Span[]>`
        SELECT slice_id::text AS "sliceId", node_id::text AS "nodeId", node, drvm_id::text AS "drvmId", drvm, tenant,
          cpu_milli AS "cpuMilli", memory_mib AS "memoryMiB", disk_gib AS "diskGiB", network_mbps AS "networkMbps"
        FROM usage_span WHERE from_at <= ${at} AND (to_at IS NULL OR to_at > ${at}) ORDER BY drvm, drvm_id`,
      subjects: await tx.$queryRaw<{ id: number }[]>`SELECT id FROM telemetry_subject`,
    }));
    const { rows } = await this.database.pool.query<Measured>(
      `SELECT s.node_id::text AS "nodeId", s.drvm_id::text AS "drvmId", t.* FROM telemetry_subject s
       CROSS JOIN LATERAL (
         SELECT cpu::float8, memory::float8, disk::float8, network::float8, processes::float8 FROM ${table}
         WHERE subject = s.id AND at <= $2 AND at > $2::timestamptz - interval '${FROM_STEPS[table]}'
         ORDER BY at DESC LIMIT 1
       ) t WHERE s.id = ANY($1)`,
      [subjects.map(({ id }) => id), at],
    );
    const measured = new Map(rows.map((row) => [`${row.nodeId}/${row.drvmId ?? ''}`, row]));
    const held = Map.groupBy(spans, ({ nodeId }) => nodeId);
    const isWhole = seesWholeCluster(actor);
    return (await this.reads.telemetry(actor)).map((node) => {
      const own = held.get(node.id) ?? [];
      const slices = own.map((span, index) =>
        sliceOf(span, index, measured.get(`${span.nodeId}/${span.drvmId}`)),
      );
      const whole = measured.get(`${node.id}/`);
      const isKnown = isWhole ? whole !== undefined : slices.some(({ state }) => state === 'running');
      const allocated = toAmounts(sumAmounts(own));
      const sum = (used: 'usedCpu' | 'usedMemoryMiB') =>
        slices.reduce((total, slice) => total + slice[used], 0);
      return {
        ...node,
        state: isKnown ? 'up' : 'unknown',
        capacity: isWhole ? node.capacity : allocated,
        allocated,
        used: whole
          ? {
              cpu: whole.cpu / 1000,
              // Means over some seconds have fractions.
              memoryMiB: Math.round(whole.memory),
              diskGiB: Math.round(whole.disk),
              networkMbps: Math.round(whole.network),
            }
          : { cpu: sum('usedCpu'), memoryMiB: sum('usedMemoryMiB'), diskGiB: 0, networkMbps: 0 },
        slices,
      };
    });
  }
}

function sliceOf(span: Span, index: number, measured: Measured | undefined): Slice {
  const cpu = span.cpuMilli / 1000;
  return {
    id: span.sliceId,
    node: span.node,
    nodeId: span.nodeId,
    drvm: span.drvm,
    drvmId: span.drvmId,
    tenant: span.tenant,
    index,
    cpu,
    memoryMiB: span.memoryMiB,
    diskGiB: span.diskGiB,
    exclusive: false,
    state: measured ? 'running' : 'stopped',
    isolation: '',
    isHome: false,
    isInStep: false,
    ceilingCpu: cpu,
    heldCpu: cpu,
    usedCpu: (measured?.cpu ?? 0) / 1000,
    usedMemoryMiB: Math.round(measured?.memory ?? 0),
    processes: Math.round(measured?.processes ?? 0),
  };
}
