import { joinMessages, type Localizable, msg } from '@drvs/contracts';
import { Redis } from 'ioredis';
import { scheduledSubjects } from '../../backups/repository/active-schedule.js';
import { liveListeners } from '../../platform/api-processes/api-processes.js';
import type { Transaction } from '../../platform/database/database.js';
import { unconfirmedRestore } from '../../platform/database/restore-detection.js';
import { certificateExpiries, EXPIRY_WARNING_DAYS, type Expiry } from '../metrics/certificate-expiries.js';
import { lastBackups } from '../metrics/last-backups.js';
import { failed, ok, someOf, type Verdict, warning } from './findings.js';

const DAY_MS = 86_400_000;
const BACKUP_WARNING_DAYS = 2;
const REDIS_WITHIN_MS = 5_000;

const BY_ITSELF = msg`The API renews it by itself: see its log for why it has not.`;
const RENEWALS: Record<Expiry['kind'], Localizable> = {
  site: msg`Renew the files of DRVS_TLS_CERT and DRVS_TLS_KEY; no restart is needed.`,
  api: BY_ITSELF,
  'api-authority': msg`An API process with TLS renews it by itself: see its log for why it has not.`,
  'agent-authority': BY_ITSELF,
  node: msg`An agent gets a new one when it connects: check the node's connection and clock.`,
  drvm: msg`Run \`drvs drvm rotate-keys NAME\`.`,
};

export async function checkCertificates(tx: Transaction, nowMs: number): Promise<Verdict> {
  const all = (await certificateExpiries(tx)).sort((a, b) => a.expiresAtMs - b.expiresAtMs);
  const [first] = all;
  if (!first) return ok(msg`none has been issued yet`);
  const soon = all.filter(({ expiresAtMs }) => expiresAtMs < nowMs + EXPIRY_WARNING_DAYS * DAY_MS);
  const day = new Date(first.expiresAtMs).toISOString().slice(0, 10);
  if (soon.length === 0) return ok(msg`the first expires on ${day}`);
  const names = soon.map(({ kind, name }) => `${kind} ${name.replace('/', '~')}`.trim());
  return (first.expiresAtMs < nowMs ? failed : warning)(
    msg`expiring, the first on ${day}: ${someOf(names)}`,
    joinMessages([...new Set(soon.map(({ kind }) => RENEWALS[kind]))], ' '),
  );
}

export async function checkTls(tx: Transaction): Promise<Verdict> {
  const listeners = await liveListeners(tx);
  const stale = listeners.find(({ siteProblem }) => siteProblem !== null);
  if (stale) {
    return warning(
      msg`${stale.host} still serves its former certificate: ${stale.siteProblem}`,
      msg`Correct the files; the API reads them again by itself, and would not start with them.`,
    );
  }
  const plain = [...new Set(listeners.filter(({ isPlain }) => isPlain).map(({ host }) => host))];
  if (plain.length > 0) {
    return warning(
      msg`the API on ${someOf(plain)} serves plain HTTP beyond loopback`,
      msg`Set DRVS_TLS=on (\`drvs up --tls\`), and remove DRVS_PLAIN_HTTP_FROM once no client needs it; see docs/operating/tls.md.`,
    );
  }
  const hasTls = listeners.some(({ ownExpiresAtMs }) => ownExpiresAtMs !== null);
  return ok(hasTls ? msg`the API serves TLS` : msg`the API serves only loopback or a reverse proxy`);
}

export async function checkDatabase(tx: Transaction, poolSize: number): Promise<Verdict> {
  const [row] = await tx.$queryRaw<{ version: string; unsafe: string[]; free: number }[]>`
    SELECT current_setting('server_version') AS version,
      ARRAY(SELECT name::text FROM pg_settings WHERE name IN ('fsync', 'full_page_writes', 'autovacuum') AND setting = 'off') AS unsafe,
      (current_setting('max_connections')::int - (SELECT sum(numbackends) FROM pg_stat_database))::int AS free`;
  const { version, unsafe, free } = row!;
  if (unsafe.length > 0) {
    const losesData = unsafe.some((name) => name !== 'autovacuum');
    return (losesData ? failed : warning)(
      msg`PostgreSQL runs without ${unsafe.join(', ')}`,
      msg`Turn it on in postgresql.conf.`,
    );
  }
  if (await unconfirmedRestore(tx)) {
    return warning(
      msg`it was restored; sign-ins, tokens, leases, deletions and retention are on hold`,
      msg`Review \`drvs recovery status\`, then run \`drvs recovery confirm\`.`,
    );
  }
  if (free < poolSize) return warning(msg`only ${free} connections are free`, msg`Raise max_connections.`);
  return ok(msg`PostgreSQL ${version}, ${free} connections free`);
}

export async function checkRedis(url: string): Promise<Verdict> {
  const timeouts = { connectTimeout: REDIS_WITHIN_MS, commandTimeout: REDIS_WITHIN_MS };
  const redis = new Redis(url, { ...timeouts, retryStrategy: () => null });
  let cause: Error | undefined;
  redis.on('error', (error: Error) => {
    cause = error;
  });
  try {
    // INFO works also where CONFIG is disabled.
    const info = await redis.info();
    const lacking = [
      ...(/^aof_enabled:1/m.test(info) ? [] : ['appendonly yes']),
      ...(/^maxmemory_policy:noeviction/m.test(info) ? [] : ['maxmemory-policy noeviction']),
    ];
    if (lacking.length === 0) return ok(msg`it keeps its jobs on disk, and evicts none`);
    return warning(msg`it may lose queued jobs`, msg`Set ${lacking.join(', ')} in redis.conf.`);
  } catch (error) {
    return failed(
      msg`it does not respond: ${(cause ?? (error as Error)).message}`,
      msg`Start it, or correct REDIS_URL.`,
    );
  } finally {
    redis.disconnect();
  }
}

export async function checkBackups(tx: Transaction, nowMs: number): Promise<Verdict> {
  const { unreadableSnapshots } = await tx.backupState.findFirstOrThrow();
  if (unreadableSnapshots.length > 0) {
    return failed(
      msg`restic cannot read the snapshots ${someOf(unreadableSnapshots.map((id) => id.slice(0, 8)))}`,
      msg`Run \`drvs backup repository scan\`, which says how to repair them.`,
    );
  }
  const last = await lastBackups(tx);
  const sinceMs = nowMs - BACKUP_WARNING_DAYS * DAY_MS;
  const drvms = await tx.drvm.findMany({
    include: { tenant: { select: { name: true } } },
    orderBy: { id: 'asc' },
  });
  // The files of a stopped DRVM do not change, and the schedule does not copy them again.
  const overdue: Localizable[] = drvms
    .filter(({ id, wantedState }) => (last.get(id) ?? 0) < (wantedState === 'stopped' ? 1 : sinceMs))
    .map(({ name, tenant }) => `${tenant.name}~${name}`);
  if ((last.get(null) ?? 0) < sinceMs) overdue.unshift(msg`the control plane`);
  const remedy = msg`Run \`drvs backup create --all\`, and schedule them: \`drvs backup schedule @daily\`.`;
  const late = msg`none within ${BACKUP_WARNING_DAYS} days of ${someOf(overdue)}`;
  const scheduled = await scheduledSubjects(tx);
  if (scheduled === 'nothing' || (scheduled === 'control-plane' && drvms.length > 0)) {
    const lack =
      scheduled === 'nothing' ? msg`the backup schedule is off` : msg`DRVMs have no backup schedule`;
    return warning(overdue.length === 0 ? lack : msg`${lack}, and there is ${late}`, remedy);
  }
  if (overdue.length > 0) return warning(late, remedy);
  return ok(msg`the last of the control plane is of ${new Date(last.get(null)!).toISOString()}`);
}
