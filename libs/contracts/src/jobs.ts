import { z } from 'zod';
import { AgentMethods } from './agent-channel.js';
import { MigrationMode } from './container-processes.js';
import { ContainerSpec } from './container-spec.js';

/**
 * What BullMQ carries. Two kinds of queues: `operations` (one job an operation; its worker walks the steps) and one
 * queue per node (`agent.<nodeId>`), consumed by the API process that holds that agent's channel. Jobs carry ids and
 * small parameters only; what is large or secret is read from the database when the job runs.
 */
export const OPERATIONS_QUEUE = 'operations';
export const agentQueue = (nodeId: string): string => `agent.${nodeId}`;

export const OPERATION_KINDS = [
  'drvm.create',
  'drvm.start',
  'drvm.stop',
  'drvm.suspend',
  'drvm.delete',
  'drvm.resize',
  'drvm.reconfigure',
  'process.migrate',
  'plan.apply',
  'node.power-off',
  'node.power-on',
  'node.refresh',
  'node.maintain',
  'backup.create',
  'backup.verify',
  'backup.prune',
  'drvm.backup',
  'drvm.open',
  'drvm.restore',
  'drvm.import',
  'image.import',
  'image.pull',
  'image.build',
  'image.delete',
  'environment.build',
  'environment.delete',
] as const;
export type OperationKind = (typeof OPERATION_KINDS)[number];

export const OPERATION_STATES = [
  'queued',
  'running',
  'succeeded',
  'failed',
  'cancelled',
  'compensated',
] as const;
export type OperationState = (typeof OPERATION_STATES)[number];

export const OperationJob = z.object({ operationId: z.string() });

/** Jobs of a node's queue, by name. */
export const AgentJobs = {
  'drvm.prepare': z.object({ operationId: z.string(), drvmId: z.string(), index: z.int() }),
  'drvm.start': z.object({ operationId: z.string(), spec: ContainerSpec }),
  'drvm.update': z.object({ operationId: z.string(), spec: ContainerSpec }),
  'drvm.stop': z.object({ operationId: z.string(), drvmId: z.string(), graceMs: z.number() }),
  'drvm.suspend': z.object({ operationId: z.string(), drvmId: z.string(), timeoutMs: z.number() }),
  'drvm.delete': z.object({ operationId: z.string(), drvmId: z.string() }),
  /** Only releases up to 0.4 queue this job. */
  'process.migrate': z.object({
    operationId: z.string(),
    drvmId: z.string(),
    pid: z.int(),
    to: z.string(),
    mode: MigrationMode.optional(),
    /** The same key twice moves once; without it the operation's id is the key. */
    requestKey: z.string().max(200).optional(),
    /** About how much is sent: a larger process gets more time. */
    bytes: z.number().optional(),
  }),
  'node.shutdown': z.object({ operationId: z.string() }),
  'node.witness': AgentMethods['node.witness'].params,
} as const;
export type AgentJob = keyof typeof AgentJobs;
