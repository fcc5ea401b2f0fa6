import { DrvsError } from '@drvs/contracts';
import { forEachConcurrently } from '@drvs/drvmm-core/async';
import { Injectable, Logger } from '@nestjs/common';
import { refuseSuspended } from '../drvms/lifecycle/suspension.js';
import { type DrvmRow, findDrvm } from '../drvms/model/drvm-view.js';
import type { HandOut } from '../gen/client.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Recurring } from '../platform/background-jobs/recurring.js';
import { RecurringService } from '../platform/background-jobs/recurring-service.js';
import { TRANSIENT_ERRORS } from '../platform/background-jobs/transient-errors.js';
import { Database } from '../platform/database/database.js';
import { errorSummary } from '../platform/http/error-summary.js';
import { suspendedError } from '../platform/resources/suspended-error.js';
import { type Call, DrvmVisits, VISITS_AT_ONCE } from './drvm-visits.js';
import { handOutRepository } from './hand-out.repository.js';
import { type HandedOutFile, putFile } from './put-file.js';

const CHECK_EVERY_MS = 5_000;
const RETRY_AFTER_MS = 60_000;
const DELIVERIES_PER_ROUND = 200;

type Files = (handOut: HandOut) => Promise<HandedOutFile[]>;

/** Delivers hand-outs, in one API process at a time. A delivery can be repeated, so one that was cut off stays pending. */
@Injectable()
export class HandOutLoop extends RecurringService {
  readonly #logger = new Logger('Courses');
  protected readonly rounds = new Recurring(CHECK_EVERY_MS, (signal) => this.#round(signal), this.#logger);

  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly visits: DrvmVisits,
  ) {
    super();
  }

  async #round(stop: AbortSignal): Promise<void> {
    const deliver = async (signal: AbortSignal): Promise<void> => {
      const loaded = new Map<string, Promise<HandedOutFile[]>>();
      const files: Files = (handOut) => loaded.getOrInsertComputed(handOut.id, () => this.#filesOf(handOut));
      await forEachConcurrently(VISITS_AT_ONCE, await this.#dueDrvms(), (drvmId) =>
        this.#deliver(drvmId, files, signal),
      );
    };
    while ((await this.#dueDrvms()).length > 0 && (await this.session.alone('hand-outs', deliver, stop)));
  }

  /** Nothing is delivered after a course's end; an extension resumes it. A start or a resume ends the wait for a retry. */
  async #dueDrvms(): Promise<string[]> {
    const rows = await this.database.unrestricted.$queryRaw<{ id: string }[]>`
      SELECT d.drvm_id::text AS id FROM hand_out_delivery d JOIN hand_out h ON h.id = d.hand_out_id
        JOIN course c ON c.id = h.course_id
      WHERE d.state = 'pending' AND coalesce(c.ends_at > now(), true) AND (coalesce(d.retry_at <= ${new Date()}, true)
        OR EXISTS (SELECT FROM operation o WHERE o.drvm_id = d.drvm_id AND o.kind = 'drvm.start' AND o.state = 'succeeded'
          AND o.ended_at > d.retry_at - make_interval(secs => ${RETRY_AFTER_MS / 1000}::float8)))
      ORDER BY d.retry_at NULLS FIRST, h.created_at LIMIT ${DELIVERIES_PER_ROUND}`;
    return [...new Set(rows.map(({ id }) => id))];
  }

  /** All of a DRVM's pending hand-outs in one visit. If it cannot be reached or started, they wait. */
  async #deliver(drvmId: string, filesOf: Files, signal: AbortSignal): Promise<void> {
    const { unrestricted } = this.database;
    const pending = { drvmId, state: 'pending' };
    const deliver = async (call: Call, drvm: DrvmRow): Promise<void> => {
      const handOuts = await unrestricted.handOut.findMany({
        where: { deliveries: { some: pending } },
        orderBy: { number: 'asc' },
      });
      for (const handOut of handOuts) {
        const outcome = await putAll(call, drvm, await filesOf(handOut), handOut.replace, signal);
        // A suspension that cut the delivery off is no failure of the hand-out.
        if (outcome.state === 'failed' && drvm.suspendedAt === null) {
          const suspending = { drvmId, kind: 'drvm.suspend', endedAt: null };
          if (await unrestricted.operation.count({ where: suspending })) throw suspendedError(drvm.name);
          refuseSuspended(await findDrvm(unrestricted, drvmId));
        }
        await handOutRepository.reviseDeliveries(unrestricted, { drvmId, handOutId: handOut.id }, outcome);
      }
    };
    try {
      await this.visits.visit(drvmId, signal, deliver, 'write');
    } catch (thrown) {
      signal.throwIfAborted();
      await handOutRepository.reviseDeliveries(unrestricted, pending, {
        error: errorSummary(DrvsError.from(thrown)),
        retryAt: new Date(Date.now() + RETRY_AFTER_MS),
      });
    }
  }

  /** Without those of which a later hand-out has another version. */
  async #filesOf({ id, courseId, number }: HandOut): Promise<HandedOutFile[]> {
    const { handOutFile } = this.database.unrestricted;
    const all = await handOutFile.findMany({
      where: { handOut: { courseId } },
      omit: { content: true },
      include: { handOut: { select: { number: true, withdrawnAt: true } } },
    });
    return [...Map.groupBy(all, ({ path }) => path).values()].flatMap((versions) => {
      const file = versions.find(({ handOutId }) => handOutId === id);
      if (!file || versions.some(({ handOut }) => handOut.number > number && !handOut.withdrawnAt)) return [];
      const content = async (): Promise<Uint8Array> =>
        (await handOutFile.findUniqueOrThrow({ where: { id: file.id }, select: { content: true } })).content;
      return [{ ...file, versions, content }];
    });
  }
}

async function putAll(
  call: Call,
  drvm: DrvmRow,
  files: readonly HandedOutFile[],
  replace: boolean,
  signal: AbortSignal,
) {
  const changed: string[] = [];
  let isWaiting = false;
  // A suspended program can only continue with the files that it has open.
  const beforeReplacing = (): void => {
    isWaiting = drvm.suspendedAt !== null;
    refuseSuspended(drvm);
  };
  try {
    for (const file of files)
      if (await putFile(call, file, replace, beforeReplacing)) changed.push(file.path);
    return { state: 'delivered', changed: changed.sort() };
  } catch (thrown) {
    const error = DrvsError.from(thrown);
    if (signal.aborted || isWaiting || TRANSIENT_ERRORS.has(error.code)) throw error;
    return { state: 'failed', changed: changed.sort(), error: errorSummary(error) };
  }
}
