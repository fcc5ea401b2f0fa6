import type { AlertMetric } from '@drvs/contracts';
import { WITH_SLICES } from '../../drvms/model/drvm-view.js';
import { protectionOf } from '../../drvms/model/protection.js';
import { lostServers } from '../../platform/api-processes/api-processes.js';
import type { Transaction } from '../../platform/database/database.js';
import { certificateExpiries } from '../metrics/certificate-expiries.js';

/** One value of a metric. */
export interface Measurement {
  /** For instance `node/node1`, `drvm/physics/fisica`, `tenant/physics`. */
  subject: string;
  tenantId: string | null;
  drvmId?: string | null;
  value: number;
}

/** What is counted over a time is counted over this one. */
const WINDOW = '15 minutes';
/** The metrics, and what each value means. Those of nodes are for rules of the cluster; a tenant has no nodes. */
export const METRIC_MEANING: Readonly<Record<AlertMetric, string>> = {
  'node.down': 'seconds since the last heartbeat of a node that should be on',
  'node.cpu': 'per cent of its vCPUs in use',
  'node.memory': 'per cent of its memory in use',
  'node.disk': 'per cent of its disk in use',
  'node.quarantine': 'quarantined copies of DRVMs on the node',
  'node.unhealthy': '1 while a node fails its health check or is cordoned by it, else 0',
  'tenant.quota': 'per cent of the quota that is allocated, in the resource class where that is highest',
  'drvm.cpu': 'per cent of its guaranteed vCPUs in use',
  'drvm.memory': 'per cent of its guaranteed memory in use',
  'drvm.disk': 'per cent of its disk that its files take in a storage pool',
  'drvm.degraded': '1 while it is degraded or has failed, else 0',
  'drvm.unprotected': '1 while a DRVM with replicas would not survive the loss of one node, else 0',
  'operation.failed': 'operations that failed within 15 minutes',
  'power.failed': 'failed power actions within 15 minutes',
  'checkpoint.failed': 'tasks of a DRVM whose periodic checkpoints have never succeeded, or keep failing',
  'backup.failed':
    '1 while the latest backup or prune has failed, plus the backups found damaged, the unreadable snapshots and the deletions that lack a backup',
  'webhook.dead': 'dead deliveries that have not been redelivered',
  'certificate.expiry': 'whole days until a certificate or an authority expires',
  'database.restored': '1 while a restored database awaits confirmation',
  'server.down': '1 while one of several servers has no API process that reaches the database',
};

const SQL: Readonly<
  Record<Exclude<AlertMetric, 'drvm.unprotected' | 'certificate.expiry' | 'server.down'>, string>
> = {
  'node.down': `SELECT 'node/' || name AS subject, NULL::text AS tenant_id,
    greatest(0, extract(epoch FROM now() - last_seen_at))::float8 AS value
    FROM node WHERE last_seen_at IS NOT NULL AND wanted_state <> 'off'
      AND (reboot_until IS NULL OR reboot_until < now())`,
  'node.cpu': ofNode('cpuMilli'),
  'node.memory': ofNode('memoryMiB'),
  'node.disk': ofNode('diskGiB'),
  'node.quarantine': `SELECT 'node/' || n.name AS subject, NULL::text AS tenant_id, count(*)::float8 AS value
    FROM quarantined_copy q JOIN node n ON n.id = q.node_id GROUP BY n.name`,
  'node.unhealthy': `SELECT 'node/' || name AS subject, NULL::text AS tenant_id,
    (CASE WHEN health @> '{"items": [{"passed": false}]}' OR (wanted_state = 'drained' AND cordon @> '{"isAutomatic": true}')
      THEN 1 ELSE 0 END)::float8 AS value
    FROM node WHERE wanted_state <> 'off'`,
  'tenant.quota': `SELECT 'tenant/' || t.name AS subject, t.id::text AS tenant_id, greatest(
      100.0 * coalesce(sum(s.charged_cpu_milli), 0) / nullif(t.quota_cpu_milli, 0),
      100.0 * coalesce(sum(s.charged_memory_mib), 0) / nullif(t.quota_memory_mib, 0),
      100.0 * (coalesce(sum(s.disk_gib), 0)
        + (SELECT ceil(coalesce(sum(size_bytes), 0) / 1073741824)
          FROM (SELECT tenant_id, size_bytes FROM image UNION ALL SELECT tenant_id, size_bytes FROM environment) AS stored
          WHERE tenant_id = t.id))
        / nullif(t.quota_disk_gib, 0),
      100.0 * coalesce(sum(s.network_mbps), 0) / nullif(t.quota_network_mbps, 0), 0)::float8 AS value
    FROM tenant t LEFT JOIN slice s ON s.tenant_id = t.id GROUP BY t.id`,
  'drvm.cpu': ofDrvm('100.0 * sum(s.used_cpu_milli) / nullif(sum(s.cpu_milli), 0)'),
  'drvm.memory': ofDrvm('100.0 * sum(s.used_memory_mib) / nullif(sum(s.memory_mib), 0)'),
  'drvm.disk': ofDrvm(
    '100.0 * (SELECT used_mib FROM drvm_disk_use WHERE drvm_id = d.id) / nullif(1024 * sum(s.held_disk_gib), 0)',
    `d.dvos = 'linux' AND d.state <> 'stopped'`,
  ),
  'drvm.degraded': `SELECT 'drvm/' || t.name || '/' || d.name AS subject, d.tenant_id::text AS tenant_id, d.id::text AS drvm_id,
    (CASE WHEN d.state IN ('degraded', 'failed') THEN 1 ELSE 0 END)::float8 AS value
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id`,
  // A maintenance tries again while a node is not empty, and fails itself if it gives up.
  'operation.failed': `SELECT CASE WHEN t.name IS NULL THEN 'cluster' ELSE 'tenant/' || t.name END AS subject,
    o.tenant_id::text AS tenant_id, count(*)::float8 AS value
    FROM operation o LEFT JOIN tenant t ON t.id = o.tenant_id
    WHERE o.ended_at > now() - interval '${WINDOW}' AND o.state IN ('failed', 'compensated')
      AND (o.error @> '{"code": "NodeNotEmpty"}' AND o.params->>'cause' ~ '^[0-9a-f-]{36}[.]') IS NOT TRUE
    GROUP BY o.tenant_id, t.name`,
  'power.failed': `SELECT 'node/' || coalesce(node, '-') AS subject, NULL::text AS tenant_id, count(*)::float8 AS value
    FROM event WHERE kind IN ('node.power-failed', 'node.quarantined') AND at > now() - interval '${WINDOW}' GROUP BY node`,
  'backup.failed': `SELECT subject, tenant_id::text, max(drvm_id::text) AS drvm_id, count(*)::float8 AS value FROM (
      SELECT coalesce('drvm/' || t.name || '/' || d.name, latest.subject) AS subject, d.tenant_id, d.id AS drvm_id FROM (
        SELECT DISTINCT ON (drvm_id, subject) drvm_id, subject, state FROM operation
        WHERE kind IN ('backup.create', 'drvm.backup', 'backup.prune') AND state IN ('succeeded', 'failed', 'compensated')
          AND (drvm_id IS NOT NULL OR subject IN ('control-plane', 'backups'))
        ORDER BY drvm_id, subject, ended_at DESC) latest
      LEFT JOIN drvm d ON d.id = latest.drvm_id LEFT JOIN tenant t ON t.id = d.tenant_id WHERE latest.state <> 'succeeded'
      UNION ALL
      SELECT coalesce('drvm/' || b.tenant || '/' || b.drvm, 'control-plane'), t.id, b.drvm_id
      FROM backup b LEFT JOIN tenant t ON t.id = b.tenant_id WHERE b.damage IS NOT NULL AND NOT b.is_foreign
      UNION ALL
      SELECT 'drvm/' || t.name || '/' || d.name, t.id, d.id
      FROM lease l JOIN drvm d ON d.id = l.drvm_id JOIN tenant t ON t.id = d.tenant_id
      WHERE l.state = 'ended' AND l.kept_because IS NOT NULL
      UNION ALL
      SELECT 'backups', NULL, NULL FROM backup_state, unnest(unreadable_snapshots)
    ) faults GROUP BY subject, tenant_id`,
  'database.restored': `SELECT DISTINCT 'cluster' AS subject, NULL::text AS tenant_id, 1::float8 AS value
    FROM database_restore WHERE confirmed_at IS NULL`,
  'checkpoint.failed': ofDrvm('sum(s.failing_checkpoints)', `d.state <> 'stopped'`),
  'webhook.dead': `SELECT 'webhook/' || webhook_id AS subject, tenant_id::text AS tenant_id, count(*)::float8 AS value
    FROM webhook_delivery WHERE state = 'dead' GROUP BY webhook_id, tenant_id`,
};

export async function measure(tx: Transaction, metric: AlertMetric): Promise<Measurement[]> {
  if (metric === 'drvm.unprotected') return measureProtection(tx);
  if (metric === 'certificate.expiry') return measureExpiry(tx);
  if (metric === 'server.down')
    return (await lostServers(tx)).map((name) => ({ subject: `server/${name}`, tenantId: null, value: 1 }));
  const rows = await tx.$queryRawUnsafe<
    { subject: string; tenant_id: string | null; drvm_id?: string | null; value: number | null }[]
  >(SQL[metric]);
  return rows.map(({ subject, tenant_id, drvm_id, value }) => ({
    subject,
    tenantId: tenant_id,
    drvmId: drvm_id,
    value: value ?? 0,
  }));
}

async function measureProtection(tx: Transaction): Promise<Measurement[]> {
  const drvms = await tx.drvm.findMany({
    where: { replicas: { gt: 1 }, state: { not: 'creating' } },
    include: WITH_SLICES,
  });
  return drvms.map((drvm) => ({
    subject: `drvm/${drvm.tenant.name}/${drvm.name}`,
    tenantId: drvm.tenantId,
    drvmId: drvm.id,
    value: protectionOf(drvm, Date.now()).isProtected ? 0 : 1,
  }));
}

async function measureExpiry(tx: Transaction): Promise<Measurement[]> {
  return (await certificateExpiries(tx)).map(({ kind, name, tenantId = null, drvmId, expiresAtMs }) => ({
    subject: name === '' ? kind : `${kind}/${name}`,
    tenantId,
    drvmId,
    value: Math.floor((expiresAtMs - Date.now()) / 86_400_000),
  }));
}

function ofNode(name: 'cpuMilli' | 'memoryMiB' | 'diskGiB'): string {
  return `SELECT 'node/' || n.name AS subject, NULL::text AS tenant_id,
    (100.0 * (n.used ->> '${name}')::float8 / nullif((n.inventory -> 'host' ->> '${name}')::float8, 0))::float8 AS value
    FROM node n WHERE n.last_seen_at > now() - interval '1 minute'`;
}

function ofDrvm(value: string, where = `d.state = 'running'`): string {
  return `SELECT 'drvm/' || t.name || '/' || d.name AS subject, d.tenant_id::text AS tenant_id, d.id::text AS drvm_id,
      (${value})::float8 AS value
    FROM drvm d JOIN tenant t ON t.id = d.tenant_id JOIN slice s ON s.drvm_id = d.id
    WHERE ${where} GROUP BY d.id, t.name`;
}
