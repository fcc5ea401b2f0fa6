import {
  type Localizable,
  type OperationKind,
  type OperationView,
  reviveMessage,
  textFields,
} from '@drvs/contracts';
import type { Operation, OperationStep, Prisma } from '../gen/client.js';

/** An operation that has not been written yet, and its steps. */
export interface OperationRows {
  operation: {
    id: string;
    kind: OperationKind;
    subject: string;
    drvmId: string;
    params: Prisma.InputJsonObject;
    requestedBy: string;
    requestId: string | null;
    deadlineAt: string | null;
    nodeIds: string[];
  };
  steps: { operationId: string; position: number; name: string; nameText?: Localizable }[];
}

export type OperationWithSteps = Operation & { steps: OperationStep[] };

const iso = (at: Date | null): string | null => at?.toISOString() ?? null;

/** Steps are expected in order of their position. */
export function operationView(row: OperationWithSteps, awaits: string[]): OperationView {
  return {
    id: row.id,
    kind: row.kind as OperationKind,
    state: row.state,
    progress: row.progress,
    subject: row.subject,
    steps: row.steps.map(({ name, nameText, state, startedAt, endedAt, error, errorText }) => ({
      ...textFields('name', reviveMessage(name, nameText)),
      state,
      startedAt: iso(startedAt),
      endedAt: iso(endedAt),
      ...(error === null ? { error } : textFields('error', reviveMessage(error, errorText))),
    })),
    result: row.result,
    error: row.error as unknown as OperationView['error'],
    requestedBy: row.requestedBy,
    requestId: row.requestId,
    deadlineAt: iso(row.deadlineAt),
    awaits,
    lostProcesses: row.lostProcesses as unknown as OperationView['lostProcesses'],
    createdAt: row.createdAt.toISOString(),
    endedAt: iso(row.endedAt),
  };
}

/** As it is accepted: nothing of it has begun. */
export function acceptedView({ operation, steps }: OperationRows, createdAt: Date): OperationView {
  const { id, kind, subject, requestedBy, requestId, deadlineAt } = operation;
  return {
    id,
    kind,
    state: 'queued',
    progress: 0,
    subject,
    steps: steps.map(({ name, nameText }) => ({
      name,
      nameText,
      state: 'pending',
      startedAt: null,
      endedAt: null,
      error: null,
    })),
    result: null,
    error: null,
    requestedBy,
    requestId,
    deadlineAt,
    awaits: [],
    lostProcesses: [],
    createdAt: createdAt.toISOString(),
    endedAt: null,
  };
}
