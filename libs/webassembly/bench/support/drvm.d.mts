import type {
  ContainerEvent,
  ContainerMethod,
  ContainerMethods,
  ContainerPeer,
  ContainerSpec,
  GivenDevice,
} from '@drvs/contracts';
import type { z } from 'zod';

/** A DRVM whose containers are OS processes of their own, run from the built files. */
export interface ProcessDrvm {
  readonly events: ContainerEvent[];
  call<M extends ContainerMethod>(
    method: M,
    params: z.input<(typeof ContainerMethods)[M]['params']>,
    options?: {
      at?: number;
      body?: Uint8Array;
      onChunk?: (params: unknown, body: Buffer) => void;
      /** Bytes that came with the result. */
      onBody?: (body: Buffer) => void;
    },
  ): Promise<z.output<(typeof ContainerMethods)[M]['result']>>;
  startContainer(index: number, storage?: ContainerSpec['storage']): Promise<void>;
  /** What the specs say of the containers; it may be changed before an `update` or a start. */
  readonly peers: ContainerPeer[];
  /** Gives a container a newer spec. */
  update(index: number, changes?: Partial<ContainerSpec>): Promise<unknown>;
  /** A container's data folder. */
  folderOf(index: number): string;
  /** SIGKILL; resolves when the OS process is gone. */
  kill(index: number): Promise<void>;
  /** It kills itself (SIGKILL) when it has taken this step of a move of home. */
  dieAt(index: number, step: string): void;
  isAlive(index: number): boolean;
  /** SIGSTOP, SIGCONT and the like: the process is not waited for. */
  signal(index: number, name: NodeJS.Signals): void;
  /** Nothing passes between that container and the others; null: all are linked again. Needs `isRelayed`. */
  cutOff(index: number | null): void;
  stop(): Promise<void>;
}

export function startDrvm(options?: {
  nodes?: number;
  memoryMiB?: number;
  lostAfterMs?: number;
  /** For a peer whose process still exists. Without it, a primary that stalls for a second is replaced. */
  slowLostAfterMs?: number;
  scrubRestMs?: number;
  /** The links pass through the test's process. */
  isRelayed?: boolean;
  /** The disk of each slice. With it, files may use all slices. */
  diskUnitBytes?: number;
  /** Copies of home, home with them; more than 1 needs three nodes. */
  replicas?: number;
  /** That each of the nodes has given to it. */
  devices?: GivenDevice[];
}): Promise<ProcessDrvm>;
