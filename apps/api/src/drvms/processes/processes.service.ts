import { randomUUID } from 'node:crypto';
import {
  capabilitiesOf,
  DrvsError,
  type ExitStatus,
  hasNativeTasks,
  type MigrationMode,
  type MigrationPreview,
  msg,
  NO_PRE_COPY,
  type OffsetRange,
  type OperationView,
  PRE_COPY_TRAIT,
  type ProcessRow,
  requireFeature,
  type StartProcess,
  TASK_PRE_COPY_FROM_MIB,
} from '@drvs/contracts';
import { exclusionsOf } from '@drvs/policy';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { cpuMismatches } from '../../cluster/nodes/node-cpu.js';
import { OperationsService } from '../../operations/operations.service.js';
import type { Actor } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database } from '../../platform/database/database.js';
import { hasDepartments } from '../access/departments.js';
import { peopleSettingsOf } from '../access/drvm-people.js';
import { submitterOf } from '../access/person.js';
import { moveGroupsOf } from '../drain/move-groups.js';
import { type DrvmRow, onDrvm } from '../model/drvm-view.js';
import { requireReplicas } from '../placement/drvm-request.js';
import { RunRecorder } from '../runs/run-recorder.js';
import { queueNodeOf, WITH_FEATURES } from '../specs/queue-nodes.js';
import { checkStart, isQueued } from './check-start.js';
import { previewMigration } from './migration-preview.js';
import { closedNodes, nodesToAvoid, requireOpen } from './open-nodes.js';
import { learnedPauseCosts } from './pause-costs.js';
import { PrimaryService } from './primary.service.js';
import { submitOnce } from './submit-once.js';

/** A piece of what a process wrote: bytes of one stream, at their offset in all that it wrote. */
export interface OutputPiece {
  stream: 'stdout' | 'stderr';
  offset: number;
  bytes: Uint8Array;
}

export interface OutputEnd {
  /** Null while the process runs. */
  exit: ExitStatus | null;
  nextOffset: number;
  /** Bytes that are no longer kept. */
  lost: number;
  superseded?: OffsetRange[];
}

const PieceHeader = z.object({ stream: z.enum(['stdout', 'stderr']), offset: z.number() });
/** Starting a program may instrument it first, which takes long for a large one. */
const START_TIMEOUT_MS = 600_000;
/** How a process ended that is no longer listed is known at once. */
const ENDED_WITHIN_MS = 2_000;
const MAX_ENDED_LISTED = 20;

/** The processes of a DRVM; it knows them itself, and the database has only their migrations and history. */
@Injectable()
export class ProcessesService {
  constructor(
    private readonly database: Database,
    private readonly primary: PrimaryService,
    private readonly operations: OperationsService,
    private readonly audit: AuditService,
    private readonly runs: RunRecorder,
  ) {}

  async list(actor: Actor, drvm: string): Promise<ProcessRow[]> {
    return this.#list(await this.primary.authorize(actor, drvm, 'view'));
  }

  async listEnded(actor: Actor, drvm: string): Promise<ProcessRow[]> {
    const found = await this.primary.authorize(actor, drvm, 'view');
    return (await this.primary.call(found, 'process.listEnded', { limit: MAX_ENDED_LISTED })).result;
  }

  async show(actor: Actor, drvm: string, pid: number): Promise<ProcessRow> {
    return this.#show(await this.primary.authorize(actor, drvm, 'view'), pid);
  }

  async #list(found: DrvmRow): Promise<ProcessRow[]> {
    return (await this.primary.call(found, 'process.list', {})).result;
  }

  async #show(found: DrvmRow, pid: number): Promise<ProcessRow> {
    const row = (await this.#list(found)).find((process) => process.pid === pid);
    if (row) return row;
    throw new DrvsError('NotFound', msg`There is no process ${pid} in ${found.name}`, {
      hint: msg`It may have ended. See \`drvs ps ${found.name}\`; its output: \`drvs logs ${found.name} ${pid}\`.`,
    });
  }

  async start(
    actor: Actor,
    drvm: string,
    request: StartProcess,
    signal?: AbortSignal,
  ): Promise<{ pid: number; node: string }> {
    requirePermission(actor, 'process:write');
    const found = await this.primary.use(actor, drvm);
    checkStart(request, found.dvos);
    const replicate = request.replicate ?? found.replicate;
    if (replicate) requireReplicas(found);
    if (isQueued(request)) requireFeature(found.dvos, 'slurmJobs');
    if (request.node !== null) requireOpen(closedNodes(found), request.node, 'node');
    const params = {
      ...request,
      ...submitterOf(actor),
      replicate: replicate || undefined,
      avoid: [...request.avoid, ...nodesToAvoid(found)],
    };
    const { requestKey = randomUUID() } = request;
    // The other kinds neither withdraw a start nor keep its key through a crash.
    const start = () =>
      capabilitiesOf(found.dvos).nativePrograms
        ? submitOnce(
            (options) => this.primary.call(found, 'process.start', { ...params, requestKey }, options),
            {
              requestKey,
              timeoutMs: START_TIMEOUT_MS,
              signal,
            },
          )
        : this.primary.call(found, 'process.start', params, { timeoutMs: START_TIMEOUT_MS });
    const { result } = await this.audit.around(
      actor,
      'process.start',
      onDrvm(found),
      { program: request.program },
      start,
      (reply) => reply.result,
    );
    const personId = peopleSettingsOf(found.request).accounts && this.primary.askerOf(found)?.id;
    await this.runs.started(actor, found, request, result.pid, personId);
    return result;
  }

  async kill(
    actor: Actor,
    drvm: string,
    pid: number,
    signal: string,
  ): Promise<{ pid: number; signal: string }> {
    const found = await this.primary.authorize(actor, drvm, 'use');
    const { result } = await this.audit.around(
      actor,
      'process.kill',
      onDrvm(found),
      { pid, signal },
      () => this.primary.call(found, 'process.kill', { pid, signal }),
      (reply) => reply.result,
    );
    return result;
  }

  /** What moving these processes would take, and what speaks against it; nothing moves. */
  async previewMigration(actor: Actor, drvm: string, pids: number[], to: string): Promise<MigrationPreview> {
    const found = await this.primary.authorize(actor, drvm, 'view');
    const slice = sliceOn(found, to);
    const processes = await this.#list(found);
    const mismatches = new Map<string, string>();
    for (const { node } of found.slices) {
      if (!processes.some((process) => process.node === node.name && pids.includes(process.pid))) continue;
      const byTarget = await cpuMismatches(this.database.unrestricted, found.dvos, node.id, [slice.nodeId]);
      for (const mismatch of byTarget.values()) mismatches.set(node.name, mismatch);
    }
    const cost = (await learnedPauseCosts(this.database.unrestricted, [found.dvos])).get(found.dvos);
    const { migration } = capabilitiesOf(found.dvos);
    const tracking = await this.#preCopyNodes(found);
    const fromMiB = hasNativeTasks(found)
      ? TASK_PRE_COPY_FROM_MIB
      : (migration?.cost.preCopyFromMiB ?? NO_PRE_COPY);
    const target = queueNodeOf(
      await this.database.unrestricted.node.findUniqueOrThrow({
        where: { id: slice.nodeId },
        select: WITH_FEATURES,
      }),
    );
    return previewMigration(
      processes,
      pids,
      {
        ...slice,
        node: to,
        isRunning: slice.containerState === 'running',
        isClosed: closedNodes(found).includes(to),
        cpuMismatches: mismatches,
        whyExcluded: (rule) => exclusionsOf(rule, peopleSettingsOf(found.request).queue?.partitions)(target),
      },
      cost ?? migration?.cost,
      ({ node, memoryBytes }) => tracking.includes(node) && memoryBytes >= fromMiB * 2 ** 20,
    );
  }

  /** The names of the nodes that a program can leave by pre-copy. */
  async #preCopyNodes({ dvos, slices }: DrvmRow): Promise<string[]> {
    const names = slices.map(({ node }) => node.name);
    if (!hasNativeTasks({ dvos })) return names;
    const where = { name: { in: names }, foundTraits: { has: PRE_COPY_TRAIT } };
    return (await this.database.unrestricted.node.findMany({ where, select: { name: true } })).map(
      ({ name }) => name,
    );
  }

  /** @throws DrvsError MigrationUnderWay (as the ledger's unique violation) when this process is migrating */
  async migrate(
    actor: Actor,
    drvm: string,
    pid: number,
    to: string,
    mode?: MigrationMode,
  ): Promise<OperationView> {
    const found = await this.primary.authorize(actor, drvm, 'use');
    // Only the owning department's administrators can follow the operation.
    if (hasDepartments(found) && this.primary.askerOf(found)?.access !== 'manage')
      throw new DrvsError(
        'NotAllowed',
        msg`only the managers of ${found.name} migrate its tasks, because departments share it`,
        {
          hint: 'Ask an administrator of the department that owns the DRVM.',
        },
      );
    sliceOn(found, to);
    requireOpen(closedNodes(found), to, 'to');
    if (mode !== 'pre-copy' || (await this.#preCopyNodes(found)).length === 0) requireMode(found.dvos, mode);
    const row = await this.#alive(found, pid);
    const { node: from, account } = row;
    // The deadline grows with all the memory that moves, which includes a job's containers.
    const groups = (row.job ?? row.movesWith) === undefined ? [] : moveGroupsOf(await this.#list(found));
    const { memoryBytes } = groups.find(({ pids }) => pids.includes(pid)) ?? row;
    if (account) await this.primary.call(found, 'process.authorize', { pid, action: 'process.migrate' });
    const operation = await this.database.as(actor, async (tx) => {
      const started = await this.operations.start(tx, {
        kind: 'process.migrate',
        subject: `drvm/${found.name}/pid/${pid}`,
        tenantId: found.tenantId,
        drvmId: found.id,
        params: { pid, from, to, mode, memoryBytes },
        actor,
      });
      await this.audit.append(tx, actor, 'process.migrate', `drvm/${found.name}/pid/${pid}`, found.tenantId, {
        to,
      });
      return started;
    });
    return this.operations.show(actor, operation.id);
  }

  async #alive(found: DrvmRow, pid: number): Promise<ProcessRow> {
    const row = await this.#show(found, pid);
    if (row.state !== 'zombie') return row;
    throw new DrvsError('StateConflict', msg`Process ${pid} has ended`, {
      hint: 'Only a process that has not exited can be migrated.',
    });
  }

  /** Starts a program and returns its process, also when that has ended by then and is no longer listed. */
  async startAndShow(
    actor: Actor,
    drvm: string,
    request: StartProcess,
    signal?: AbortSignal,
  ): Promise<ProcessRow> {
    const startedAt = new Date().toISOString();
    const { pid, node } = await this.start(actor, drvm, request, signal);
    // It has started, and an error would make the caller start it again.
    const rows = await this.list(actor, drvm).catch(() => null);
    const listed = rows?.find((process) => process.pid === pid);
    if (listed) return listed;
    const exit =
      rows &&
      (await this.wait(actor, drvm, pid, ENDED_WITHIN_MS, AbortSignal.timeout(ENDED_WITHIN_MS * 2)).catch(
        () => null,
      ));
    return {
      pid,
      ppid: 0,
      node,
      state: rows === null ? 'starting' : exit === null && isQueued(request) ? 'waiting' : 'zombie',
      cpuMs: 0,
      memoryBytes: 0,
      command: [request.name ?? request.program, ...request.args].join(' '),
      endpoint: 0,
      startedAt,
      exitCode: exit?.exitCode ?? null,
      signal: exit?.signal ?? null,
    };
  }

  /** Null when it still runs after `timeoutMs`. */
  async wait(
    actor: Actor,
    drvm: string,
    pid: number,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<ExitStatus | null> {
    const found = await this.primary.authorize(actor, drvm, 'view');
    const timeout = AbortSignal.timeout(timeoutMs);
    try {
      const options = { timeoutMs: Number.POSITIVE_INFINITY, signal: AbortSignal.any([signal, timeout]) };
      return (await this.primary.call(found, 'process.wait', { pid }, options)).result;
    } catch (error) {
      if (timeout.aborted && !signal.aborted) return null;
      throw error;
    }
  }

  /**
   * Hands the output kept of a process, from `offset` on, to `take`, piece after piece; the next is fetched when
   * `take` has settled. With `follow` it goes on until the process has ended.
   */
  async output(
    actor: Actor,
    drvm: string,
    request: { pid: number; offset: number; follow: boolean; attached?: boolean },
    take: (piece: OutputPiece) => void | Promise<void>,
    signal: AbortSignal,
  ): Promise<OutputEnd> {
    requirePermission(actor, 'process:read');
    const found = await this.primary.find(actor, drvm, request.attached ? 'use' : 'view');
    const { result } = await this.primary.call(found, 'process.output', request, {
      signal,
      timeoutMs: request.follow ? Number.POSITIVE_INFINITY : undefined,
      onChunk: (params, bytes) => take({ ...PieceHeader.parse(params), bytes }),
    });
    return result;
  }
}

function requireMode(dvos: string, mode: MigrationMode = 'stop-and-copy'): void {
  if (mode === 'stop-and-copy' || capabilitiesOf(dvos).migration?.cost.preCopyFromMiB !== NO_PRE_COPY) return;
  throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM does not support ${mode} migration`, {
    field: 'mode',
    hint: 'Omit mode, or use stop-and-copy. Pre-copy needs nodes whose kernel has CONFIG_MEM_SOFT_DIRTY.',
  });
}

/** @throws DrvsError InvalidInput for a node on which the DRVM has nothing */
function sliceOn({ name, slices }: DrvmRow, to: string): DrvmRow['slices'][number] {
  const slice = slices.find(({ node }) => node.name === to);
  if (slice) return slice;
  throw new DrvsError('InvalidInput', msg`${name} has no slice on a node named ${to}`, {
    hint: msg`It is on ${slices.map(({ node }) => node.name).join(', ')}.`,
    field: 'to',
  });
}
