import {
  DrvsError,
  descriptorOf,
  type Localizable,
  msg,
  type OperationLogPage,
  reviveMessage,
  shortened,
} from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import type { Actor } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { LedgerSession } from '../platform/background-jobs/ledger-session.js';
import { Database } from '../platform/database/database.js';
import { decodeCursor, encodeCursor } from '../platform/http/paging.js';
import { isId } from '../platform/http/reference.js';
import { hasEnded } from './state-machine.js';

/** Lines kept of one operation; a plan of hundreds of moves has a few each. */
export const MAX_LOG_LINES = 5_000;
const MAX_LINE_CHARACTERS = 2_000;
const POLL_INTERVAL_MS = 1_000;
const LineNumber = z.string().regex(/^\d{1,18}$/);

export interface LogLine {
  position: number | null;
  level: 'info' | 'warn' | 'error';
  text: string;
  message?: Localizable;
}

export function logLine(position: number | null, level: LogLine['level'], whole: Localizable): LogLine {
  const text = shortened(whole, MAX_LINE_CHARACTERS);
  return { position, level, text: String(text), message: descriptorOf(text) };
}

const LogChunk = z.object({ line: z.string(), lineText: z.unknown().optional() });

/** A line that an agent sends while it builds an image or an environment. */
export function lineOfChunk(chunk: unknown): Localizable {
  const { line, lineText } = LogChunk.parse(chunk);
  return reviveMessage(line, lineText);
}

/** What operations did, line by line. */
@Injectable()
export class OperationLogs {
  constructor(
    private readonly database: Database,
    private readonly notices: LedgerSession,
  ) {}

  /**
   * A page of the log, the oldest first. With `waitMs` an empty page is returned only when that time is over, or the
   * operation has ended.
   */
  async read(
    actor: Actor,
    operationId: string,
    page: { limit: number; cursor?: string; waitMs: number },
    signal: AbortSignal,
  ): Promise<OperationLogPage> {
    requirePermission(actor, 'operation:read');
    const after = decodeCursor(page.cursor, LineNumber) ?? '0';
    const deadline = new Deadline(page.waitMs);
    for (;;) {
      const wait = Math.max(1, Math.min(POLL_INTERVAL_MS, deadline.remainingMs));
      const changed = this.notices.next('drvs_operation', operationId, wait, signal);
      changed.catch(() => undefined);
      const found = await this.#page(actor, operationId, after, page.limit);
      if (found.items.length > 0 || found.ended || deadline.hasPassed) return found;
      await changed;
    }
  }

  async #page(actor: Actor, id: string, after: string, limit: number): Promise<OperationLogPage> {
    return this.database.as(actor, async (tx) => {
      const operation = isId(id)
        ? await tx.operation.findUnique({
            where: { id },
            select: {
              state: true,
              steps: { select: { position: true, name: true } },
              logs: { where: { id: { gt: BigInt(after) } }, orderBy: { id: 'asc' }, take: limit + 1 },
            },
          })
        : null;
      if (!operation) {
        throw new DrvsError('NotFound', msg`There is no operation ${id.slice(0, 64)}`, {
          hint: 'See `drvs op list`.',
        });
      }
      const names = new Map(operation.steps.map(({ position, name }) => [position, name]));
      const rows = operation.logs.slice(0, limit);
      return {
        items: rows.map(({ id: number, at, position, level, text, message }) => ({
          id: String(number),
          at: at.toISOString(),
          step: position === null ? null : (names.get(position) ?? null),
          level: level as LogLine['level'],
          text,
          message: descriptorOf(reviveMessage(text, message)),
        })),
        nextCursor: encodeCursor(String(rows.at(-1)?.id ?? after)),
        ended: hasEnded(operation.state) && operation.logs.length <= limit,
      };
    });
  }
}
