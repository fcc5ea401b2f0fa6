import { capabilitiesOf, DrvsError, type EventWords, type IdleAction } from '@drvs/contracts';
import { Injectable, Logger } from '@nestjs/common';
import type { Lease, Prisma } from '../../gen/client.js';
import { SYSTEM } from '../../platform/access/actor.js';
import { LedgerSession } from '../../platform/background-jobs/ledger-session.js';
import { Recurring } from '../../platform/background-jobs/recurring.js';
import { RecurringService } from '../../platform/background-jobs/recurring-service.js';
import { Database } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { settingRepository } from '../../platform/settings/setting.repository.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { DrvmCommandsService } from '../lifecycle/drvm-commands.service.js';
import { CHANGING_DRVM } from '../model/drvm-view.js';
import { deletionTimeOf } from '../model/lease-warnings.js';
import { type LeaseChange, leaseRepository } from '../repositories/lease.repository.js';
import { ResizeService } from '../resize/resize.service.js';
import { isIdle, QuietWatch } from './idle.js';
import {
  type DrvmFacts,
  evaluateLease,
  type LeaseClock,
  type LeaseEffect,
  readLeaseClock,
} from './lease-machine.js';
import { sendLeaseNotices } from './lease-notices.js';
import { shrunkTo } from './shrink.js';

const POLL_INTERVAL_MS = 5_000;
const CLOCK_SETTING = 'lease.clock';
const MAX_LEASES_PER_CHECK = 10_000;

const WITH_DRVM = {
  drvm: {
    include: {
      tenant: { select: { name: true } },
      slices: true,
      operations: { where: CHANGING_DRVM, select: { id: true }, take: 1 },
    },
  },
} satisfies Prisma.LeaseInclude;
export type LeaseRow = Prisma.LeaseGetPayload<{ include: typeof WITH_DRVM }>;
/** Gets the leases whose keep period is over, at each check until their DRVMs are gone. */
type Deleter = (due: LeaseRow[], nowMs: number, held: AbortSignal) => Promise<void>;

/** Checks the leases and does what `evaluateLease` decides, in one API process at a time, by the database's clock. */
@Injectable()
export class LeaseLoop extends RecurringService {
  readonly #logger = new Logger('Leases');
  readonly #quiet = new QuietWatch();
  #deleter: Deleter | undefined;
  protected readonly rounds = new Recurring(POLL_INTERVAL_MS, () => this.check(), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly commands: DrvmCommandsService,
    private readonly resizes: ResizeService,
    private readonly settings: SettingsService,
  ) {
    super();
  }

  /** A deletion needs a backup, and backups are a higher layer. */
  registerDeleter(deleter: Deleter): void {
    this.#deleter = deleter;
  }

  /** @param now the database's time, but in tests */
  async check(now?: Date): Promise<void> {
    if ((await this.database.unrestricted.lease.count()) === 0) return;
    await this.session.alone('leases', async (held) => {
      const { nowMs, isSure } = await this.#readClock(now);
      const leases = await this.database.unrestricted.lease.findMany({
        include: WITH_DRVM,
        orderBy: { endsAt: 'asc' },
        take: MAX_LEASES_PER_CHECK,
      });
      const due: LeaseRow[] = [];
      // The DRVMs are read by a second statement, and one may have been deleted in between.
      for (const lease of leases.filter(({ drvm }) => drvm !== null)) {
        for (const effect of evaluateLease(
          factsOf(lease),
          drvmFactsOf(lease, this.#quiet),
          nowMs,
          isSure && !lease.isHeld,
        )) {
          held.throwIfAborted();
          if (effect.do === 'delete') due.push(lease);
          else
            await this.#carryOut(lease, effect, nowMs).catch((error: unknown) =>
              this.#failed(lease, effect, error),
            );
        }
      }
      if (!isSure) return;
      const portalUrl = await this.settings.get('signIn.portalUrl');
      await this.database.system((tx) => sendLeaseNotices(tx, nowMs, portalUrl));
      if (due.length > 0) await this.#deleter?.(due, nowMs, held);
    });
  }

  async #readClock(given?: Date): Promise<{ nowMs: number; isSure: boolean }> {
    const { unrestricted } = this.database;
    const [row] = given
      ? [{ now: given }]
      : await unrestricted.$queryRaw<{ now: Date }[]>`SELECT clock_timestamp() AS now`;
    const kept = await unrestricted.setting.findUnique({ where: { key: CLOCK_SETTING } });
    const reading = readLeaseClock(
      (kept?.value as unknown as LeaseClock | undefined) ?? null,
      (row?.now ?? new Date()).getTime(),
    );
    await settingRepository.put(unrestricted, CLOCK_SETTING, { ...reading.clock });
    return reading;
  }

  async #carryOut(
    lease: LeaseRow,
    effect: Exclude<LeaseEffect, { do: 'delete' }>,
    nowMs: number,
  ): Promise<void> {
    const { name } = lease.drvm;
    const at = new Date(nowMs);
    switch (effect.do) {
      case 'warn':
        return this.#note(
          lease,
          { warnedSeconds: effect.seconds },
          {
            kind: 'lease.ending',
            text: `the lease of ${name} ends at ${lease.endsAt.toISOString()}; extend it with \`drvs drvm lease ${name} --extend 7d\``,
            data: { until: lease.endsAt.toISOString() },
          },
        );
      case 'end': {
        const until = deletionTimeOf(at, lease).toISOString();
        return this.#note(
          lease,
          { state: 'ended', endedAt: at, keptBecause: null, generation: { increment: 1 } },
          {
            kind: 'lease.ended',
            text: `the lease of ${name} has ended: it is stopped, and its files are kept until ${until}`,
            data: { until },
          },
        );
      }
      case 'stop':
        await this.commands.stop(SYSTEM, lease.drvmId, null);
        return;
      case 'idle-since': {
        const since = effect.atMs === null ? null : new Date(effect.atMs);
        await leaseRepository.setIdleSince(this.database.unrestricted, lease.drvmId, since);
        return;
      }
      case 'idle':
        return this.#idle(lease, effect.action, at);
    }
  }

  async #idle(lease: LeaseRow, wanted: IdleAction, at: Date): Promise<void> {
    const { name, dvos } = lease.drvm;
    const action = wanted === 'suspend' && !capabilitiesOf(dvos).suspension ? 'stop' : wanted;
    // Somebody may have come back since the leases were read.
    const unchanged = { drvmId: lease.drvmId, idleSince: lease.idleSince };
    if ((await this.database.unrestricted.lease.count({ where: unchanged })) === 0) return;
    const since = lease.idleSince?.toISOString() ?? 'some time ago';
    const summary = `${name} has been idle since ${since}`;
    if (action === 'stop') await this.commands.stop(SYSTEM, lease.drvmId, null);
    if (action === 'suspend') await this.commands.suspend(SYSTEM, lease.drvmId, null);
    if (action === 'shrink') {
      const target = shrunkTo(lease.drvm.slices, lease.drvm.dvos);
      if (target !== null) await this.resizes.resize(SYSTEM, lease.drvmId, target, null);
    }
    const done = {
      stop: 'it is stopped',
      suspend: 'it is being suspended',
      shrink: 'it is shrunk to what it needs',
      notify: 'no action is taken',
    }[action];
    await this.#note(
      lease,
      { idleActedAt: at },
      { kind: 'lease.idle', text: `${summary}: ${done}`, data: { action } },
    );
  }

  /** The lease's change and its event, in one transaction. */
  async #note(lease: LeaseRow, data: LeaseChange, words: EventWords): Promise<void> {
    await this.database.system(async (tx) => {
      // If it was extended meanwhile, the change no longer applies, and the next check decides.
      const isUpdated = await leaseRepository.updateIfUnchanged(tx, lease, data);
      if (isUpdated) await recordEvent(tx, { ...aboutDrvm(lease.drvm), ...words });
    });
  }

  /** Another operation may have begun in between: the next check does it. */
  #failed(lease: LeaseRow, effect: LeaseEffect, error: unknown): void {
    const { code, message } = DrvsError.from(error);
    if (code === 'OperationUnderWay' || code === 'StateConflict' || code === 'NotFound') return;
    this.#logger.warn(`the lease of ${lease.drvm.name}: ${effect.do}: ${message}`);
  }
}

function factsOf(lease: Lease) {
  const end = lease.endedAt ?? lease.endsAt;
  return {
    state: lease.state === 'ended' ? ('ended' as const) : ('active' as const),
    endsAtMs: lease.endsAt.getTime(),
    endedAtMs: lease.endedAt?.getTime() ?? null,
    keepMs: deletionTimeOf(end, lease).getTime() - end.getTime(),
    idleAction: lease.idleAction as IdleAction | null,
    idleAfterMs: lease.idleAfterSeconds === null ? null : lease.idleAfterSeconds * 1000,
    idleSinceMs: lease.idleSince?.getTime() ?? null,
    idleActedAtMs: lease.idleActedAt?.getTime() ?? null,
    warnedSeconds: lease.warnedSeconds,
  };
}

function drvmFactsOf({ drvm, idleAction }: LeaseRow, quiet: QuietWatch): DrvmFacts {
  const mayHaveNotebook = idleAction === 'suspend' && capabilitiesOf(drvm.dvos).logins;
  return {
    isRunning: drvm.wantedState === 'running' && (drvm.state === 'running' || drvm.state === 'degraded'),
    // A degraded one may be waiting to resume programs, which an idle stop would end.
    isIdle:
      drvm.state === 'running' &&
      (mayHaveNotebook ? quiet.isQuiet(drvm.id, drvm.slices) : isIdle(drvm.slices)) &&
      drvm.slices.every(({ activeJobs }) => activeJobs === 0),
    isBusy: drvm.operations.length > 0,
  };
}
