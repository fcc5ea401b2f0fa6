import {
  type ContainerEvent,
  type ContainerMethod,
  ContainerMethods,
  type ContainerSpec,
  DrvsError,
  DVOS_MEMORY_MIB,
  type RpcContext,
} from '@drvs/contracts';
import type { Transport } from '@drvs/drvmm-core';
import { z } from 'zod';

const MIB = 1_048_576;

export type Instrument = (sha256: string, module: Uint8Array) => Promise<Uint8Array>;

export interface ContainerOptions {
  readonly spec: ContainerSpec;
  /** Of this OS process; another one means that the state of the former is gone. */
  readonly incarnation: string;
  readonly dataFolder: string;
  /** Not started yet: the container sets its events, starts and closes it. */
  readonly transport: Transport;
  readonly instrument: Instrument;
  readonly emit: (event: ContainerEvent) => void;
  /** Names or addresses of the cluster's services, which programs do not reach as hosts of the Internet. */
  readonly forbiddenHosts?: readonly string[];
  /** Ends this OS process, for another to begin with what it left. Default: an error that nobody catches. */
  readonly restart?: (reason: string) => void;
}

export type ContainerStatus = z.infer<(typeof ContainerMethods)['container.status']['result']>;

/**
 * What stands between a container and the DVOS in it: whatever does this can run in a DRVM. The methods are ContainerMethods; a
 * DVOS that has no use for one refuses it.
 */
export interface DvosContainer {
  /** @throws DrvsError when the data folder is damaged, Error when the port is taken. */
  start(): Promise<void>;
  /** Parameters are not validated yet. */
  call(method: ContainerMethod, params: unknown, context: RpcContext): Promise<unknown>;
  status(): ContainerStatus;
  /** Ends the guests (SIGTERM, after `graceMs` SIGKILL), makes all durable, closes the links. */
  stop(graceMs: number): Promise<void>;
}

/** Of a container's memory, what its guests may have. */
export function guestMemoryBytes({ limits }: ContainerSpec): number {
  return Math.max(0, limits.memoryMiB - DVOS_MEMORY_MIB) * MIB;
}

/** @throws DrvsError InvalidInput */
export function parseParameters<M extends ContainerMethod>(
  method: M,
  params: unknown,
): z.output<(typeof ContainerMethods)[M]['params']> {
  const shape = ContainerMethods[method];
  if (shape === undefined) throw new DrvsError('NotFound', `a container has no method ${String(method)}`);
  const parsed = (shape.params as z.ZodType).safeParse(params ?? {});
  if (parsed.success) return parsed.data as z.output<(typeof ContainerMethods)[M]['params']>;
  const [issue] = parsed.error.issues;
  const field = issue?.path.join('.');
  throw new DrvsError('InvalidInput', `${method}: ${field ? `${field}: ` : ''}${issue?.message}`, { field });
}
