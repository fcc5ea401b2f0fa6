import { type AlertMetric, type AlertSeverity, NODE_DOWN_AFTER_MS } from '@drvs/contracts';
import { EXPIRY_WARNING_DAYS } from '../metrics/certificate-expiries.js';

export interface DefaultRule {
  name: string;
  metric: AlertMetric;
  /** `above` by default. */
  comparison?: 'below';
  threshold: number;
  clearThreshold: number;
  forSeconds: number;
  severity: AlertSeverity;
}

/** A rule for a metric that counts faults: any fault raises the alert at once. */
const anyFault = (name: string, metric: AlertMetric, severity: AlertSeverity): DefaultRule => ({
  name,
  metric,
  threshold: 0,
  clearThreshold: 0,
  forSeconds: 0,
  severity,
});

/** What every installation watches over from its first start. They may be changed and switched off, and stay so. */
export const DEFAULT_RULES: readonly DefaultRule[] = [
  {
    name: 'node-down',
    metric: 'node.down',
    threshold: (2 * NODE_DOWN_AFTER_MS) / 1_000,
    clearThreshold: NODE_DOWN_AFTER_MS / 1_000,
    forSeconds: 0,
    severity: 'critical',
  },
  {
    name: 'disk-full',
    metric: 'node.disk',
    threshold: 90,
    clearThreshold: 85,
    forSeconds: 300,
    severity: 'warning',
  },
  {
    name: 'drvm-disk-full',
    metric: 'drvm.disk',
    threshold: 95,
    clearThreshold: 90,
    forSeconds: 0,
    severity: 'warning',
  },
  anyFault('node-unhealthy', 'node.unhealthy', 'critical'),
  // A server's reboot takes less time.
  { ...anyFault('server-down', 'server.down', 'critical'), forSeconds: 180 },
  anyFault('quarantined-data', 'node.quarantine', 'critical'),
  anyFault('database-restored', 'database.restored', 'critical'),
  {
    name: 'quota-nearly-used',
    metric: 'tenant.quota',
    threshold: 90,
    clearThreshold: 85,
    forSeconds: 60,
    severity: 'info',
  },
  {
    name: 'drvm-unprotected',
    metric: 'drvm.unprotected',
    threshold: 0,
    clearThreshold: 0,
    // A start or a failover takes some seconds to bring a replica into sync.
    forSeconds: 15,
    severity: 'warning',
  },
  anyFault('operation-failed', 'operation.failed', 'warning'),
  anyFault('backup-failed', 'backup.failed', 'critical'),
  anyFault('checkpoint-failed', 'checkpoint.failed', 'warning'),
  anyFault('power-failed', 'power.failed', 'critical'),
  {
    name: 'certificate-expiring',
    metric: 'certificate.expiry',
    comparison: 'below',
    threshold: EXPIRY_WARNING_DAYS,
    clearThreshold: EXPIRY_WARNING_DAYS,
    // A node that was powered off renews its certificate once it has connected.
    forSeconds: 600,
    severity: 'critical',
  },
];
