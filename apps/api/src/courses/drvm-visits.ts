import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ContainerMethod,
  DrvsError,
  type ErrorBody,
  type FileStat,
  hasOfflineFiles,
  msg,
} from '@drvs/contracts';
import { Deadline, poll } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import type { ContainerParams, ContainerResult, Reply } from '../cluster/agents/agent-link.js';
import { nodeState } from '../cluster/nodes/node-view.js';
import { readPieces } from '../drvms/files/file-pieces.js';
import { refuseUnfinishedRestore } from '../drvms/lifecycle/start-request.js';
import { refuseSuspended } from '../drvms/lifecycle/suspension.js';
import { type DrvmRow, findDrvm, lockDrvm, onDrvm } from '../drvms/model/drvm-view.js';
import { PoolFiles } from '../drvms/pool/pool-files.js';
import { PrimaryService } from '../drvms/processes/primary.service.js';
import { requireNothingUnderWay } from '../drvms/slice-changes/change-records.js';
import type { Prisma } from '../gen/client.js';
import { OperationsService } from '../operations/operations.service.js';
import { SYSTEM } from '../platform/access/actor.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Database } from '../platform/database/database.js';
import { fallback } from '../platform/errors/fallback.js';

/** DRVMs that one hand-out or collection has open at once. */
export const VISITS_AT_ONCE = 3;
export const PIECE_BYTES = 1_048_576;
/** For another operation of the DRVM to end, such as its creation, and for its files to open. */
const MAX_WAIT_MS = 5 * 60_000;
/** Several rounds of the lease loop. */
const EXPIRY_WAIT_MS = 30_000;
const PAUSE_MS = 100;
const MAX_READ_ATTEMPTS = 3;

type Access = 'read' | 'write';

/** Calls the primary container of the visited DRVM. */
export type Call = <M extends ContainerMethod>(
  method: M,
  params: ContainerParams<M>,
  body?: Uint8Array,
) => Promise<Reply<ContainerResult<M>>>;

export async function statOf(call: Call, path: string): Promise<FileStat | null> {
  return (await call('file.stat', { path }).catch(fallback(null, 'NotFound')))?.result ?? null;
}

/** A whole file. @throws DrvsError StateConflict if a program replaces it meanwhile */
export async function* piecesOf(call: Call, path: string): AsyncGenerator<Uint8Array> {
  yield* await readPieces((range) => call('file.read', range), path);
}

/** A whole file, which is read again if a program replaces it meanwhile. @returns null if it has more than `maxBytes` */
export async function contentOf(call: Call, path: string, maxBytes: number): Promise<Buffer | null> {
  for (let attempt = 1; ; attempt++) {
    const pieces: Uint8Array[] = [];
    let bytes = 0;
    try {
      for await (const piece of piecesOf(call, path)) {
        bytes += piece.length;
        if (bytes > maxBytes) return null;
        pieces.push(piece);
      }
      return Buffer.concat(pieces);
    } catch (error) {
      if (!isFileChanged(error) || attempt === MAX_READ_ATTEMPTS) throw error;
    }
  }
}

export const isFileChanged = (error: unknown): boolean =>
  DrvsError.from(error).details?.reason === 'file-changed';

/** Reaches the files of a DRVM, whether it runs or not. */
@Injectable()
export class DrvmVisits {
  constructor(
    private readonly database: Database,
    private readonly session: LedgerSession,
    private readonly operations: OperationsService,
    private readonly primary: PrimaryService,
    private readonly poolFiles: PoolFiles,
  ) {}

  /** Without a storage pool, a stopped DRVM is opened for the length of the work; see `OpenExecutor`. @throws DrvsError if it cannot be reached */
  async visit(
    drvmId: string,
    signal: AbortSignal,
    work: (call: Call, drvm: DrvmRow) => Promise<void>,
    access: Access = 'read',
  ): Promise<void> {
    signal.throwIfAborted();
    if (await this.#visitPool(drvmId, signal, work, access)) return;
    const lock = `visit/${randomUUID()}`;
    let operationId: string | undefined;
    const visit = async (held: AbortSignal): Promise<void> => {
      const deadline = new Deadline(MAX_WAIT_MS);
      await this.#awaitExpiry(drvmId, held);
      const { drvm, opening } = await this.#begin(drvmId, access, lock, deadline, held);
      operationId = opening;
      if (opening !== undefined) await this.#awaitOpen(drvm, opening, held);
      // The containers of an open DRVM respond, although it counts as stopped.
      const up: DrvmRow = opening === undefined ? drvm : { ...drvm, state: 'running' };
      await work(
        (method, params, body) => this.primary.call(up, method, params, { body, signal: held }),
        drvm,
      );
    };
    if (!(await this.session.alone(lock, visit, signal)))
      throw new DrvsError('Timeout', 'the database did not grant a lock', { hint: 'Try again in a moment.' });
    if (operationId !== undefined) await this.operations.wait(SYSTEM, operationId, MAX_WAIT_MS, signal);
  }

  /** Reading waits for no start, stop or move. Writing to a running DRVM is left to its primary, which knows its tasks' moves. */
  async #visitPool(
    drvmId: string,
    signal: AbortSignal,
    work: (call: Call, drvm: DrvmRow) => Promise<void>,
    access: Access,
  ): Promise<boolean> {
    const { unrestricted } = this.database;
    let drvm = await findDrvm(unrestricted, drvmId);
    if (!hasOfflineFiles(drvm.dvos)) return false;
    const underWay = () =>
      unrestricted.operation.findFirst({ where: { drvmId, state: { in: ['queued', 'running'] } } });
    const operation = await underWay();
    if (operation && (access === 'write' || ['drvm.create', 'drvm.restore'].includes(operation.kind))) {
      await this.operations.wait(SYSTEM, operation.id, MAX_WAIT_MS, signal);
      if (await underWay()) return false;
      drvm = await findDrvm(unrestricted, drvmId);
    }
    const call =
      access === 'write' && drvm.wantedState === 'running' ? null : await this.poolFiles.open(drvm);
    if (call) await work((method, params, body) => call(method, params, { body, signal }), drvm);
    return call !== null;
  }

  /** A DRVM that runs after the end of its lease is about to be stopped, which would cut the visit off. */
  async #awaitExpiry(drvmId: string, signal: AbortSignal): Promise<void> {
    const drvm = {
      wantedState: 'running',
      state: { in: ['running', 'degraded'] },
    } satisfies Prisma.DrvmWhereInput;
    const where = { drvmId, endsAt: { lte: new Date() }, drvm };
    const isStopped = async () => (await this.database.unrestricted.lease.count({ where })) === 0;
    await poll(isStopped, { timeoutMs: EXPIRY_WAIT_MS, intervalMs: PAUSE_MS, signal });
  }

  /** @returns the DRVM, and the operation that opens it unless it runs */
  async #begin(
    drvmId: string,
    access: Access,
    lock: string,
    deadline: Deadline,
    signal: AbortSignal,
  ): Promise<{ drvm: DrvmRow; opening?: string }> {
    try {
      return await this.database.system(async (tx) => {
        await lockDrvm(tx, drvmId);
        await requireNothingUnderWay(tx, drvmId, null);
        const drvm = await findDrvm(tx, drvmId);
        if (drvm.wantedState === 'running') return { drvm };
        refuseUnfinishedRestore(drvm);
        // Suspended programs can only continue with the files that they had.
        if (access === 'write') refuseSuspended(drvm);
        requireNodesUp(drvm);
        const { id } = await this.operations.start(tx, {
          kind: 'drvm.open',
          ...onDrvm(drvm),
          params: { lock },
          actor: SYSTEM,
        });
        return { drvm, opening: id };
      });
    } catch (error) {
      const { code, details } = DrvsError.from(error);
      const leftMs = deadline.remainingMs;
      if (code !== 'OperationUnderWay' || typeof details?.operation !== 'string' || leftMs <= 0) throw error;
      await this.operations.wait(SYSTEM, details.operation, leftMs, signal);
      // A slice may still be moving back after its operation has ended.
      await sleep(PAUSE_MS, undefined, { signal });
      return this.#begin(drvmId, access, lock, deadline, signal);
    }
  }

  async #awaitOpen({ name }: DrvmRow, id: string, signal: AbortSignal): Promise<void> {
    const hint = msg`See \`drvs op show ${id}\`.`;
    const late = AbortSignal.timeout(MAX_WAIT_MS);
    try {
      for await (const { error, steps } of this.operations.follow(
        SYSTEM,
        id,
        AbortSignal.any([signal, late]),
      )) {
        if (error) throw DrvsError.fromBody(error as ErrorBody);
        if (steps[0]?.state === 'succeeded') return;
      }
    } catch (error) {
      if (!late.aborted) throw error;
    }
    throw new DrvsError('Timeout', msg`the files of ${name} were not opened`, { hint });
  }
}

/** Otherwise each DRVM of a node that is down would be waited for in turn. */
function requireNodesUp({ name, slices }: DrvmRow): void {
  const down = slices.find(({ node }) => ['down', 'off'].includes(nodeState(node, 1, Date.now())));
  if (down === undefined) return;
  throw new DrvsError('NodeUnreachable', msg`${name} is stopped, and its node ${down.node.name} is down`, {
    hint: 'Try again when the node is up.',
  });
}
