import { type ContainerMethod, type Localizable, type ProcessRow } from '@drvs/contracts';
import type { ContainerParams, ContainerResult } from '../../cluster/agents/agent-link.js';
import type { NodeJobOptions } from '../../platform/background-jobs/node-jobs.js';
import type { SpecifiedDrvm } from '../specs/container-spec.js';

export interface MoveOptions extends NodeJobOptions {
  /** The running operation that the work belongs to. */
  operationId: string;
  /** Adds a line to that operation's log. */
  log?: (text: Localizable) => void;
}

export type Slices = SpecifiedDrvm['slices'];

/** How this folder reads a DRVM and calls its containers. ContainerWork implements it. */
export abstract class DrvmAccess {
  abstract drvm(drvmId: string): Promise<SpecifiedDrvm>;
  abstract processes(drvmId: string, options: MoveOptions): Promise<ProcessRow[]>;
  abstract suitedTo(drvm: SpecifiedDrvm, fromId: string, slices: Slices): Promise<Slices>;
  abstract call<M extends ContainerMethod>(
    nodeId: string,
    drvmId: string,
    method: M,
    params: ContainerParams<M>,
    options: Pick<MoveOptions, 'signal' | 'withinMs'>,
  ): Promise<ContainerResult<M>>;
}
