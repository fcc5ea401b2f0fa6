import { DrvsError, type ErrorBody, msg } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, SYSTEM } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { type DrvmRow, findDrvm } from '../state/drvm-view.js';
import { DrvmsService } from './drvms.service.js';

/** A request waits this long for the start, which goes on without it. */
const MAX_WAIT_MS = 50_000;
/** Another request, or another operation, came first. */
const OVERTAKEN = new Set(['OperationUnderWay', 'StateConflict']);

/** Starts a DRVM on demand when somebody uses it. */
@Injectable()
export class FirstUse {
  constructor(
    private readonly database: Database,
    private readonly drvms: DrvmsService,
    private readonly operations: OperationsService,
  ) {}

  /**
   * The caller has checked that the actor may use the DRVM.
   * @returns the DRVM as it is once it runs
   * @throws DrvsError why it does not start; OperationUnderWay if it has not started in time
   */
  async start(actor: Actor, drvm: DrvmRow): Promise<DrvmRow> {
    const deadline = new Deadline(MAX_WAIT_MS);
    for (let now = drvm; !isUp(now); now = await this.database.system((tx) => findDrvm(tx, drvm.id))) {
      const id = (await this.#underWay(now.id)) ?? (await this.#begin(actor, now.id));
      if (id === undefined) continue;
      const { kind, state, error } = await this.operations.wait(
        SYSTEM,
        id,
        deadline.remainingMs,
        new AbortController().signal,
      );
      if (state === 'queued' || state === 'running') {
        throw new DrvsError('OperationUnderWay', msg`${drvm.name} is not running yet`, {
          hint: msg`Try again in a moment, or follow it: \`drvs op show ${id}\`.`,
          details: { operation: id },
        });
      }
      if (kind === 'drvm.start' && state !== 'succeeded') throw DrvsError.fromBody(error as ErrorBody);
    }
    return this.database.as(actor, (tx) => findDrvm(tx, drvm.id));
  }

  async #underWay(drvmId: string): Promise<string | undefined> {
    const { operation, sliceChange } = this.database.unrestricted;
    const own = await operation.findFirst({
      where: { drvmId, state: { in: ['queued', 'running'] }, kind: { startsWith: 'drvm.' } },
      select: { id: true },
    });
    if (own) return own.id;
    const change = await sliceChange.findFirst({ where: { drvmId, endedAt: null }, select: { id: true } });
    if (!change) return undefined;
    throw new DrvsError('OperationUnderWay', 'the DRVM is being moved to another node', {
      hint: 'Try again in a moment.',
    });
  }

  /** Undefined when it was overtaken. */
  async #begin(actor: Actor, drvmId: string): Promise<string | undefined> {
    try {
      return await this.drvms.startForUse(actor, drvmId);
    } catch (error) {
      if (!OVERTAKEN.has(DrvsError.from(error).code)) throw error;
      const underWay = await this.#underWay(drvmId);
      if (underWay !== undefined) return underWay;
      if (isUp(await this.database.system((tx) => findDrvm(tx, drvmId)))) return undefined;
      throw error;
    }
  }
}

/** Also one that should run and has failed: a start would not help, and the call reports why. */
export const isUp = ({ state, wantedState }: DrvmRow): boolean =>
  wantedState === 'running' && state !== 'stopped' && state !== 'creating';
