import type { RouteBody } from '@drvs/client';
import type { LeaseView } from '@drvs/contracts';
import { parseDurationSeconds } from '@drvs/input';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { formatInstant, formatMs, parseEndTime } from '../quantities.js';
import type { Shell } from '../shell.js';

type Lease = RouteBody<'put', '/drvms/{drvm}/lease'>;

export interface LeaseOptions {
  lease?: number;
  leaseStart?: string;
  leaseEnd?: string;
  keep?: number;
  idle?: string;
}

interface ChangeOptions extends LeaseOptions {
  for?: number;
  until?: string;
  extend?: number;
  none?: boolean;
}

const IDLE_ACTIONS = ['stop', 'suspend', 'shrink', 'notify', 'none'] as const;

export function registerLease(drvm: Command, shell: Shell): void {
  drvm
    .command('lease')
    .description('show, change, extend or remove the lease of a DRVM; what is not mentioned stays')
    .argument('<drvm>')
    .option('--for <duration>', 'lease duration from now, such as 30d', parseDurationSeconds)
    .option('--until <time>', 'end time of the lease', parseEndTime)
    .option('--keep <duration>', 'how long to keep its files after the lease ends', parseDurationSeconds)
    .option('--idle <action>', 'action when idle: stop:2h, suspend:2h, shrink:30m, notify:1d or none')
    .addOption(
      new Option('--extend <duration>', 'extend the lease by this duration')
        .argParser(parseDurationSeconds)
        .conflicts(['for', 'until']),
    )
    .addOption(
      new Option('--none', 'remove the lease, so that the DRVM never expires').conflicts([
        'for',
        'until',
        'keep',
        'idle',
        'extend',
      ]),
    )
    .action(async (name: string, options: ChangeOptions) => {
      const { api } = shell;
      if (options.none) {
        await api.delete('/drvms/{drvm}/lease', { drvm: name });
        return shell.result({ drvm: name, lease: null }, () => `${name} no longer has a lease\n`);
      }
      const terms = leaseBody({ ...options, lease: options.for, leaseEnd: options.until });
      let lease: LeaseView | undefined;
      // The extension first: a shorter --keep must not meet a lease that has ended.
      if (options.extend !== undefined)
        lease = await api.post('/drvms/{drvm}/lease/extend', {
          drvm: name,
          body: { bySeconds: options.extend },
        });
      if (terms !== undefined) lease = await api.put('/drvms/{drvm}/lease', { drvm: name, body: terms });
      lease ??= await api.get('/drvms/{drvm}/lease', { drvm: name });
      shell.facts(lease, factsOf(lease));
    });
}

/** The terms that are mentioned, if any are. */
export function leaseBody({ lease, leaseStart, leaseEnd, keep, idle }: LeaseOptions): Lease | undefined {
  if ((lease ?? leaseStart ?? leaseEnd ?? keep ?? idle) === undefined) return undefined;
  const [action, after] = idle === undefined ? [] : idle.split(':', 2);
  const idleAction = IDLE_ACTIONS.find((known) => known === action?.toLowerCase());
  if (idle !== undefined && idleAction === undefined)
    throw usage(
      `"${idle}" is not an idle action`,
      'Write stop:2h, suspend:2h, shrink:30m, notify:1d or none.',
    );
  return {
    startsAt: leaseStart,
    endsAt: leaseEnd,
    forSeconds: lease,
    keepSeconds: keep,
    idleAction,
    idleAfterSeconds: after === undefined ? undefined : parseDurationSeconds(after),
  };
}

/** For a lease that has no earlier terms to take its end from. */
export function wholeLease(options: LeaseOptions): Lease | undefined {
  const terms = leaseBody(options);
  if (terms === undefined || (terms.forSeconds ?? terms.endsAt) !== undefined) return terms;
  throw usage('the lease needs a duration or an end: --lease 30d, or --lease-end TIME');
}

/** Prints on standard error how the times were understood. */
export function noteLease(shell: Shell, { leaseStart, leaseEnd }: LeaseOptions): void {
  if (shell.isJson) return;
  if (leaseStart !== undefined) shell.note(`the lease starts ${formatInstant(leaseStart)}`);
  if (leaseEnd !== undefined) shell.note(`the lease ends ${formatInstant(leaseEnd)}`);
}

function factsOf(lease: LeaseView): [string, string | null][] {
  const { idleAction, idleAfterSeconds, filesUntil } = lease;
  return [
    ['DRVM', lease.drvm],
    ['State', lease.isHeld ? `${lease.state}, on hold after a restore of the database` : lease.state],
    ['From', formatInstant(lease.startsAt)],
    ['Until', formatInstant(lease.endsAt)],
    ['Files until', filesUntil && formatInstant(filesUntil)],
    ['Not deleted', lease.keptBecause ?? null],
    ['Files kept for', `${formatMs(lease.keepSeconds * 1000)} after the end`],
    ['When idle', idleAction && `${idleAction} after ${formatMs((idleAfterSeconds ?? 0) * 1000)}`],
    ['Idle since', lease.idleSince],
    ['Extended', `${lease.extensions} times`],
  ];
}
