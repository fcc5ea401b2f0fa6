import type { HomePlace, RpcPeer } from '@drvs/contracts';
import type { IpcKernel } from '@drvs/drvmm-core';
import type { Programs } from '../../wasm/programs.js';
import type { Nodes } from '../nodes/nodes.js';
import type { PrimaryState } from '../primary/primary-state.js';
import type { PrimarySeat } from '../primary/seat.js';

type SourceStep = 'received' | 'copied' | 'frozen' | 'installed' | 'decided' | 'left';
export type SwitchoverStep = SourceStep | 'prepared' | 'became';

/** What a switchover needs of its container. */
export interface SwitchoverHost {
  readonly index: number;
  readonly ipc: IpcKernel;
  readonly nodes: Nodes;
  readonly programs: Programs;
  control(peer: number): RpcPeer | undefined;
  /** Null without a session. */
  incarnationOf(peer: number): string | null;
  /** The disk that files could use if this container were the primary. */
  diskBytes(): number;
  /** Moves data off the primary until the rest fits on `to`, if it can. @returns the size of the rest */
  makeRoom(to: number): Promise<number>;
  seat(): PrimarySeat | null;
  open(folder: string, former: PrimaryState): PrimarySeat;
  /** Becomes the primary; `incarnations` are those of the sessions when the state was packed. */
  take(seat: PrimarySeat, incarnations: ReadonlyMap<number, string | null>): void;
  leave(place: HomePlace): void;
  primaryChanged(place: HomePlace): void;
  primaryRestarted(): void;
  /** Commits the new primary in the replica set. @throws DrvsError */
  handOver(to: number): Promise<void>;
  /** The folder holds a complete copy, which is kept in sync from the batch after `batches` on. */
  follow(from: number, epoch: number, folder: string, state: PrimaryState, batches: number): void;
  unfollow(): void;
  scrub(): Promise<void>;
  /** The freeze is over, whatever its outcome. */
  thawed(): void;
  onStep(step: SwitchoverStep): void;
  restart(reason: string): void;
}
