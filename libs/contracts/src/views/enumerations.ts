/** Apart from the schemas that use them, so that the CLI can list its choices without building any schema. */

export const ROLES = ['supra-admin', 'tenant-admin', 'member', 'auditor'] as const;
export type Role = (typeof ROLES)[number];

export const QUOTA_REQUEST_STATES = ['open', 'approved', 'refused', 'withdrawn'] as const;
export type QuotaRequestState = (typeof QUOTA_REQUEST_STATES)[number];

export const FINAL_JOB_STATES = [
  'COMPLETED',
  'FAILED',
  'CANCELLED',
  'TIMEOUT',
  'OUT_OF_MEMORY',
  'NODE_FAIL',
] as const;

export const PLAN_KINDS = [
  'balance',
  'consolidate',
  'reallocate',
  'power',
  'drain',
  'restore',
  'evacuate',
  'undo',
] as const;

/** What a restore does with the slices that left the node: move them back, leave them, or run a balance. */
export const RESTORE_MODES = ['return', 'stay', 'rebalance'] as const;

export const PLANNER_KINDS = ['balance', 'consolidate', 'reallocate', 'power'] as const;
export type PlannerKind = (typeof PLANNER_KINDS)[number];

export const PLANNER_MODES = ['off', 'manual', 'automatic'] as const;
export type PlannerMode = (typeof PLANNER_MODES)[number];

export const PROBATIONS = ['pending', 'passed', 'failed', 'accepted'] as const;
/** A node gets new slices only after its burn-in check has passed or an administrator has accepted it. */
export type Probation = (typeof PROBATIONS)[number];

export const IDLE_ACTIONS = ['stop', 'suspend', 'shrink', 'notify'] as const;
export type IdleAction = (typeof IDLE_ACTIONS)[number];

export const POWER_STATES = [
  'on',
  'powering-off',
  'off',
  'powering-on',
  'joining',
  'failed',
  'quarantined',
] as const;
export type PowerState = (typeof POWER_STATES)[number];

export const POWER_DRIVERS = ['none', 'wol', 'ipmi', 'redfish', 'command', 'local'] as const;
export type PowerDriverName = (typeof POWER_DRIVERS)[number];

export const FAILURE_PHASES = [
  'well',
  'suspect',
  'confirmed',
  'fencing',
  'fenced',
  'evacuating',
  'evacuated',
  'held-out',
] as const;
export type FailurePhase = (typeof FAILURE_PHASES)[number];

export const ALERT_METRICS = [
  'node.down',
  'node.cpu',
  'node.memory',
  'node.disk',
  'node.quarantine',
  'tenant.quota',
  'drvm.cpu',
  'drvm.memory',
  'drvm.degraded',
  'drvm.unprotected',
  'operation.failed',
  'power.failed',
  'webhook.dead',
  'backup.failed',
  'certificate.expiry',
  'database.restored',
  'checkpoint.failed',
  'drvm.disk',
  'node.unhealthy',
  'server.down',
] as const;
export type AlertMetric = (typeof ALERT_METRICS)[number];

export const ALERT_SEVERITIES = ['info', 'warning', 'critical'] as const;
export type AlertSeverity = (typeof ALERT_SEVERITIES)[number];

export const TELEMETRY_METRICS = [
  'cpu',
  'memoryMiB',
  'diskGiB',
  'networkMbps',
  'load',
  'processes',
  'cpuPressure',
  'memoryPressure',
  'ioPressure',
] as const;
export type TelemetryMetric = (typeof TELEMETRY_METRICS)[number];

/** The largest CSV or xlsx file of an import; in base64 it fits a JSON request. */
export const MAX_TABLE_BYTES = 700 * 1024;

export const MAX_HAND_OUT_FILES = 500;
export const MAX_HAND_OUT_BYTES = 32 * 1024 * 1024;

export const DRVM_STATES = ['creating', 'running', 'stopped', 'degraded', 'failed'] as const;

export const SHARE_ACCESS = ['view', 'use', 'manage'] as const;
export type ShareAccess = (typeof SHARE_ACCESS)[number];

/** What someone may do with a DRVM, in ascending order. */
export const USAGE_BY = ['tenant', 'drvm', 'day', 'person', 'course', 'project'] as const;

export const DRVM_ACCESS = ['none', ...SHARE_ACCESS, 'owner', 'admin'] as const;
export type DrvmAccess = (typeof DRVM_ACCESS)[number];

export const includesAccess = (held: DrvmAccess, needed: DrvmAccess): boolean =>
  DRVM_ACCESS.indexOf(held) >= DRVM_ACCESS.indexOf(needed);

/** A restore in place keeps a backup of the files that it replaces for this long. */
export const RESTORE_UNDO_DAYS = 14;
