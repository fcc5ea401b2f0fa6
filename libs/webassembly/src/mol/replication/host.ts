import type { ContainerPeer } from '@drvs/contracts';
import type { Endpoint, Failover, FailoverEffect, IpcKernel } from '@drvs/drvmm-core';
import type { ServerPort } from '../../abi/server.js';
import type { PrimaryRecord } from '../../storage/durability/primary-record.js';
import type { Versions } from '../../storage/durability/versions.js';
import type { Storage, StorageHandover } from '../../storage/storage.js';
import type { Programs } from '../../wasm/programs.js';
import type { FileCaching } from '../cache/file-caching.js';
import type { PrimaryTables } from '../primary/primary-state.js';
import type { PrimarySeat } from '../primary/seat.js';
import type { Switchover } from '../switchover/switchover.js';
import type { EarlyWrites } from './early-writes.js';
import type { GroupHost } from './group.js';

/** What replication needs of its container. */
export interface ReplicasHost extends GroupHost {
  readonly incarnation: string;
  readonly ipc: IpcKernel;
  readonly programs: Programs;
  readonly record: PrimaryRecord;
  readonly switchover: Switchover;
  readonly caching: FileCaching;
  readonly versions: Versions;
  readonly earlyWrites: EarlyWrites;
  /** Includes this container. */
  peers(): readonly ContainerPeer[];
  /** Of remote extents on a node. */
  heldBytes(index: number): number;
  incarnationOf(peer: number): string | null;
  /** Whether the process of a peer that does not respond still exists. */
  isAlive(peer: number): Promise<boolean>;
  seat(): PrimarySeat | null;
  openStorage(folder: string, portOf: (endpoint: Endpoint) => ServerPort, handover: StorageHandover): Storage;
  portOf(endpoint: Endpoint): ServerPort;
  /** Becomes the primary, with the state of its replica. */
  takeOver(epoch: number, storage: Storage, tables: PrimaryTables): void;
  /** Of the image that the primary here has or is writing; null without one. */
  suspendedAtStop(): number | null;
  /** Whether the files in this folder belong to an image that has not been given up. */
  isSuspended(folder: string): boolean | undefined;
  fellSilent(peer: number): void;
  /** No new primary has appeared: the processes here end. */
  giveUp(): void;
}

/** What the parts of `Replicas` share. */
export interface ReplicaSet {
  /** Replaced when this container gives up its role. */
  readonly failover: Failover;
  /** All replicas are being dropped: none gets a batch or a lease, and none is added. */
  readonly isDismissing: boolean;
  readonly isClosed: boolean;
  apply(effects: readonly FailoverEffect[]): void;
}
