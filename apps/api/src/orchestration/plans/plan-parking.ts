import { DrvsError, type ErrorBody, type Localizable, msg, textFields } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { recordParkedPorts, recordReopenedPorts } from '../../cluster/slices/outages.js';
import { sliceRepository } from '../../cluster/slices/slice.repository.js';
import { SliceEmptier } from '../../drvms/drain/slice-emptier.js';
import { DrvmCommandsService } from '../../drvms/lifecycle/drvm-commands.service.js';
import { lockDrvm } from '../../drvms/model/drvm-view.js';
import { requireNothingUnderWay } from '../../drvms/slice-changes/change-records.js';
import { ContainerWork, type SliceChangeOptions } from '../../drvms/slice-changes/container-work.js';
import { SliceChanges } from '../../drvms/slice-changes/slice-changes.js';
import { findSpecifiedDrvm, specifiedDrvm, termsOf } from '../../drvms/specs/container-spec.js';
import { OperationsService } from '../../operations/operations.service.js';
import { cancellable } from '../../operations/retry.js';
import type { StepOutcome } from '../../operations/step-executor.js';
import { systemActor } from '../../platform/access/actor.js';
import { Database } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import type { ParkingStep } from './parking-steps.js';
import { whenFree } from './plan-slices.js';
import { nameTasks } from './stay-texts.js';
import { TaskMoves } from './task-moves.js';

const MAINTENANCE = systemActor('maintenance');

export const ParkingOutput = z.object({
  movedTasks: z.int().default(0),
  savedJobs: z.array(z.int()).default([]),
  /** The tasks that could not leave, so that the slice was not parked. */
  stayed: z.string().optional(),
  stayedText: z.custom<Localizable>().optional(),
});
type Output = z.input<typeof ParkingOutput>;

/** Carries out the steps of plans that park a slice or bring it back. Each may be repeated after a crash. */
@Injectable()
export class PlanParking {
  constructor(
    private readonly database: Database,
    private readonly changes: SliceChanges,
    private readonly containers: ContainerWork,
    private readonly tasks: TaskMoves,
    private readonly emptier: SliceEmptier,
    private readonly commands: DrvmCommandsService,
    private readonly operations: OperationsService,
  ) {}

  async perform(step: ParkingStep, options: SliceChangeOptions): Promise<StepOutcome> {
    const { node, nodeId, parking, reason } = step;
    const drvm = await findSpecifiedDrvm(this.database.unrestricted, step.drvmId);
    const slice = drvm?.slices.find((each) => each.nodeId === nodeId);
    if (!drvm || !slice) return { skipped: msg`${step.drvm} is no longer on ${node}` };
    const isReturn = parking === 'unpark';
    if (isReturn !== (slice.node.wantedState === 'active'))
      return { skipped: msg`${node} was ${isReturn ? 'cordoned' : 'uncordoned'} meanwhile` };
    const output = await whenFree(options, async (own): Promise<Output> => {
      await this.database.system((tx) => requireNothingUnderWay(tx, drvm.id, own.operationId));
      if (parking === 'park' || parking === 'save') return this.#emptyAndPark(step, own);
      await (isReturn ? this.#unpark(step, own) : this.#parkStopped(step, own));
      return {};
    });
    if (output.stayed !== undefined) return { output };
    const kind = isReturn ? 'slice.unparked' : 'slice.parked';
    const text = `the slice of ${drvm.name} on ${node} is ${isReturn ? 'back' : 'parked'}: ${reason}`;
    return {
      output,
      settle: async (tx) => {
        await recordEvent(tx, { kind, ...aboutDrvm(drvm), nodeId, node, text });
        await (isReturn ? recordReopenedPorts : recordParkedPorts)(tx, drvm.id, nodeId);
      },
    };
  }

  async #emptyAndPark(step: ParkingStep, options: SliceChangeOptions): Promise<Output> {
    const { drvmId, nodeId } = step;
    // A primary cannot move during a save, which may be long.
    await this.tasks.movePrimaryOff(drvmId, nodeId, options);
    const slice = { ...step, saves: step.parking === 'save' };
    const { moved, savedJobs, stayed } = await this.emptier.empty(slice, cancellable(options));
    const done = { movedTasks: moved.processes, savedJobs };
    if (stayed.length > 0)
      return {
        ...done,
        ...textFields(
          'stayed',
          nameTasks(stayed, ({ reason }) => reason ?? 'no other slice has room for it'),
        ),
      };
    await this.changes.remove({ drvmId, nodeId, parks: true }, options);
    return done;
  }

  async #parkStopped(
    { drvmId, nodeId, drvm, parking }: ParkingStep,
    options: SliceChangeOptions,
  ): Promise<void> {
    const isStopped = await this.database.system(async (tx) => {
      await lockDrvm(tx, drvmId);
      await requireNothingUnderWay(tx, drvmId, options.operationId);
      if ((await tx.drvm.count({ where: { id: drvmId, wantedState: 'stopped' } })) === 0) return false;
      await sliceRepository.setParking(tx, { drvmId, nodeId, parking: null }, 'stopped');
      return true;
    });
    if (!isStopped) {
      if (parking !== 'suspend')
        throw new DrvsError('StateConflict', msg`${drvm} was started meanwhile`, { hint: 'Plan again.' });
      await this.#await(await this.commands.suspendForDrain(MAINTENANCE, drvmId, nodeId), options);
    }
    // The nodes record the suspension for an adoption, before this one is switched off.
    if (parking === 'suspend') await this.containers.announce(drvmId, options);
  }

  async #unpark({ drvmId, nodeId }: ParkingStep, options: SliceChangeOptions): Promise<void> {
    const { unrestricted } = this.database;
    const { slices, suspendedAt } = await specifiedDrvm(unrestricted, drvmId);
    const slice = slices.find((each) => each.nodeId === nodeId)!;
    const { operationId } = options;
    const hasBegun =
      (await unrestricted.sliceChange.count({ where: { operationId, drvmId, endedAt: null } })) > 0;
    if (slice.parking === 'empty' || hasBegun)
      return this.changes.add({ drvmId, nodeId, ...termsOf(slice) }, options);
    const resumes = slice.parking === 'suspended' && suspendedAt !== null;
    const resume = resumes ? await this.commands.startForUse(MAINTENANCE, drvmId) : null;
    // If the resume fails, the DRVM stays suspended until a person has looked at it.
    await sliceRepository.setParking(unrestricted, { id: slice.id }, null);
    if (resume !== null) await this.#await(resume, options);
  }

  async #await(id: string, { withinMs, signal }: SliceChangeOptions): Promise<void> {
    const { state, error, kind, subject } = await this.operations.wait(MAINTENANCE, id, withinMs, signal);
    if (state === 'succeeded') return;
    const cause = error ? DrvsError.fromBody(error as ErrorBody).texts.message : state;
    throw new DrvsError('StateConflict', msg`${kind} of ${subject} did not succeed: ${cause}`, {
      hint: msg`See \`drvs op show ${id}\`.`,
    });
  }
}
