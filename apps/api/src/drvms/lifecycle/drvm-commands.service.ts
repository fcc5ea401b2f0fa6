import { DrvsError, msg, type OperationView, requireFeature } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { AgentLinks } from '../../cluster/agents/agent-links.js';
import { noSelfService, personalQuotaOf } from '../../identity/tenants/personal-quota.js';
import { OperationsService } from '../../operations/operations.service.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { aboutDrvm } from '../../platform/events/about-drvm.js';
import { recordEvent } from '../../platform/events/record-event.js';
import { administersDrvms, requireAccess } from '../../platform/grants/drvm-access.js';
import { requireGeneration } from '../../platform/http/etag.js';
import { type DrvmRow, findDrvm, findLockedDrvm, onDrvm } from '../model/drvm-view.js';
import { requireImageNode } from '../model/image-node.js';
import { isReplicated } from '../model/protection.js';
import { drvmRepository } from '../repositories/drvm.repository.js';
import { requireNothingUnderWay } from '../slice-changes/change-records.js';
import { specifiedDrvm } from '../specs/container-spec.js';
import { isCourseCreator } from './course-creator.js';
import { warningParams } from './event-warnings.js';
import { listOffGuests } from './guest-start.js';
import { guestStopParams, type StopDrvm, skipShutdown } from './guest-stop.js';
import { type ResumeDrvm, withoutParams } from './resume-without.js';
import { movesToStart, noteRefusedStart, requireNoneParked } from './room-to-start.js';
import { refuseUnfinishedRestore, requireDiscardable, resetParams, type StartDrvm } from './start-request.js';
import { memoryBytesOf, requireSuspendable, requireSuspended } from './suspension.js';

type LifecycleCommand = 'drvm.start' | 'drvm.stop' | 'drvm.suspend' | 'drvm.delete';
/** `resume`: it is refused unless the DRVM is suspended. `bootsGuests`: it runs, and has guests that are off. */
type StartRequest = StartDrvm &
  ResumeDrvm & { resume?: boolean; bootsGuests?: boolean; drainedNodeId?: string };

/** Accepts the operations that start, stop, suspend, resume and delete a DRVM. `LifecycleExecutor` runs them. */
@Injectable()
export class DrvmCommandsService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
    private readonly links: AgentLinks,
  ) {}

  async start(
    actor: Actor,
    reference: string,
    generation: number | null,
    request: StartDrvm = {},
  ): Promise<OperationView> {
    return this.#command(actor, reference, generation, 'drvm.start', request);
  }

  async stop(
    actor: Actor,
    reference: string,
    generation: number | null,
    { force }: StopDrvm = {},
  ): Promise<OperationView> {
    if (!force) return this.#command(actor, reference, generation, 'drvm.stop');
    const drvm = await this.#findToCommand(actor, reference, 'drvm.stop', {});
    requireFeature(drvm.dvos, 'guests', 'force');
    requireGeneration(`the DRVM ${drvm.name}`, generation, drvm.generation);
    const underWay = await this.database.unrestricted.operation.findFirst({
      where: { drvmId: drvm.id, kind: 'drvm.stop', endedAt: null },
    });
    const operation = underWay?.id ?? (await this.#accept(actor, drvm.id, generation, 'drvm.stop', {}));
    await this.audit.record(actor, 'drvm.stop', `drvm/${drvm.name}`, drvm.tenantId, { operation, force });
    await skipShutdown(this.links, drvm);
    return this.operations.show(actor, operation);
  }

  async suspend(actor: Actor, reference: string, generation: number | null): Promise<OperationView> {
    return this.#command(actor, reference, generation, 'drvm.suspend');
  }

  async resume(
    actor: Actor,
    reference: string,
    generation: number | null,
    request: ResumeDrvm = {},
  ): Promise<OperationView> {
    return this.#command(actor, reference, generation, 'drvm.start', { ...request, resume: true });
  }

  /** The operation stops its containers, removes its files, gives its resources back, and at last removes its row. */
  async remove(actor: Actor, reference: string, generation: number | null): Promise<OperationView> {
    return this.#command(actor, reference, generation, 'drvm.delete');
  }

  /** @param confirm runs in the transaction that accepts the deletion, with the DRVM locked, and throws to refuse it */
  removeIf(actor: Actor, id: string, confirm: (tx: Transaction) => Promise<void>): Promise<string> {
    return this.#accept(actor, id, null, 'drvm.delete', {}, confirm);
  }

  async #command(
    actor: Actor,
    reference: string,
    generation: number | null,
    kind: LifecycleCommand,
    request: StartRequest = {},
  ): Promise<OperationView> {
    const drvm = await this.#findToCommand(actor, reference, kind, request);
    const isPlainStart = kind === 'drvm.start' && !Object.values(request).includes(true);
    const bootsGuests =
      isPlainStart && drvm.state === 'running' && (await listOffGuests(this.links, drvm)).length > 0;
    const asked = bootsGuests ? { bootsGuests } : request;
    return this.operations.show(actor, await this.#accept(actor, drvm.id, generation, kind, asked));
  }

  /** @throws DrvsError NotAllowed unless the actor may give the DRVM this command */
  async #findToCommand(
    actor: Actor,
    reference: string,
    kind: LifecycleCommand,
    request: StartRequest,
  ): Promise<DrvmRow> {
    // Only an administrator gives up files that may yet be recovered.
    requirePermission(actor, request.fresh || request.acceptStale ? 'drvm:write' : 'drvm:read');
    if (actor.role !== 'member') requirePermission(actor, 'drvm:write');
    return this.database.as(actor, async (tx) => {
      const drvm = await findDrvm(tx, reference);
      if (!drvm.isPrivate) requirePermission(actor, 'drvm:write');
      if (kind === 'drvm.delete') await requireAccess(tx, actor, drvm, 'owner');
      else
        await requireAccess(tx, actor, drvm, (await isCourseCreator(tx, actor, drvm.id)) ? 'use' : 'manage');
      const isOwnersDeletion = kind === 'drvm.delete' && !administersDrvms(actor);
      if (
        isOwnersDeletion &&
        (await tx.courseSeat.count({ where: { drvmId: drvm.id, team: { not: null } } })) > 0
      )
        throw new DrvsError('NotAllowed', msg`${drvm.name} belongs to a team of a course`, {
          hint: 'Ask an administrator of the department.',
        });
      if (isOwnersDeletion && (await personalQuotaOf(tx, drvm.tenantId)) === null) throw noSelfService();
      return drvm;
    });
  }

  /** Starts a DRVM on demand for an actor who is known to be allowed to use it. @returns the operation's id */
  startForUse(actor: Actor, id: string): Promise<string> {
    return this.#accept(actor, id, null, 'drvm.start', {});
  }

  /** The DRVM keeps its resources, and its slice on that node is parked. @returns the operation's id */
  suspendForDrain(actor: Actor, id: string, drainedNodeId: string): Promise<string> {
    return this.#accept(actor, id, null, 'drvm.suspend', { drainedNodeId });
  }

  #accept(
    actor: Actor,
    id: string,
    generation: number | null,
    kind: LifecycleCommand,
    request: StartRequest,
    confirm?: (tx: Transaction) => Promise<void>,
  ): Promise<string> {
    const accepting = this.database.system(async (tx) => {
      const drvm = await findLockedDrvm(tx, id, generation);
      await requireNothingUnderWay(tx, drvm.id, null);
      await confirm?.(tx);
      if (kind === 'drvm.suspend') requireSuspendable(drvm);
      if (request.resume) requireSuspended(drvm);
      if (kind === 'drvm.start' && !request.fresh) refuseUnfinishedRestore(drvm);
      if (kind === 'drvm.start') await refuseWhenLeaseEnded(tx, drvm);
      if (kind === 'drvm.start' && drvm.state === 'running' && !request.bootsGuests) {
        throw new DrvsError('StateConflict', msg`${drvm.name} is running already`, {
          hint: msg`See \`drvs drvm show ${drvm.name}\`.`,
        });
      }
      if (kind === 'drvm.stop' && drvm.state === 'stopped' && drvm.suspendedAt === null) {
        throw new DrvsError('StateConflict', msg`${drvm.name} is stopped already`, {
          hint: msg`Start it with \`drvs drvm start ${drvm.name}\`.`,
        });
      }
      const { discardPrograms = false } = request;
      if (discardPrograms) requireDiscardable(drvm);
      const isResume = kind === 'drvm.start' && drvm.suspendedAt !== null && !discardPrograms;
      // Without replicas, giving the programs up would not let it start.
      if (discardPrograms ? !isReplicated(drvm) : isResume && !request.fresh) requireImageNode(drvm);
      const wasReleased = kind === 'drvm.start' && drvm.isReleased;
      if (kind === 'drvm.start' && !wasReleased) await requireNoneParked(tx, id);
      const needsRoom = wasReleased && (await movesToStart(tx, id)).length > 0;
      await drvmRepository.revise(tx, id, {
        ...(kind !== 'drvm.suspend' && {
          wantedState: kind === 'drvm.start' && !needsRoom ? 'running' : 'stopped',
        }),
        ...((kind === 'drvm.stop' || discardPrograms) && { suspendedAt: null, stops: { increment: 1 } }),
        ...(discardPrograms && { discardedAtStop: (await specifiedDrvm(tx, id)).stops + 1 }),
        ...(request.fresh && { awaitsRestore: false }),
      });
      const operation = await this.operations.start(tx, {
        kind,
        ...onDrvm(drvm),
        params: {
          wantedBefore: drvm.wantedState,
          ...(wasReleased && { wasReleased, needsRoom }),
          ...(isResume && { isResume, ...(await warningParams(tx)) }),
          ...(request.bootsGuests && drvm.state === 'running' && { bootsGuests: true }),
          ...((isResume || kind === 'drvm.suspend') && { memoryBytes: memoryBytesOf(drvm) }),
          ...(kind === 'drvm.stop' && (await guestStopParams(tx, drvm))),
          ...(request.drainedNodeId && { drainedNodeId: request.drainedNodeId }),
          ...resetParams(request, drvm),
          ...withoutParams(request, drvm),
        },
        actor,
      });
      const verb = {
        'drvm.start': isResume ? 'resumes' : 'starts',
        'drvm.stop': 'stops',
        'drvm.suspend': 'suspends',
        'drvm.delete': 'deletes',
      }[kind];
      await recordEvent(tx, {
        kind,
        ...aboutDrvm(drvm),
        text: `${actorLabel(actor)} ${verb} ${drvm.name}${discardPrograms ? ' without its saved programs' : ''}`,
        data: { by: actorLabel(actor) },
      });
      await this.audit.append(tx, actor, kind, `drvm/${drvm.name}`, drvm.tenantId, {
        operation: operation.id,
        ...request,
      });
      return operation.id;
    });
    return accepting.catch(async (error: unknown) => {
      await noteRefusedStart(this.database, id, error);
      throw error;
    });
  }
}

async function refuseWhenLeaseEnded(tx: Transaction, { id, name }: DrvmRow): Promise<void> {
  const lease = await tx.lease.findUnique({ where: { drvmId: id }, select: { state: true } });
  if (lease?.state !== 'ended') return;
  throw new DrvsError('StateConflict', msg`the lease of ${name} has ended`, {
    hint: msg`Extend it first: \`drvs drvm lease ${name} --extend 7d\`.`,
  });
}
