import { type ContainerEvent, type ContainerSpec, type RpcPeer, StorageVersion } from '@drvs/contracts';
import { z } from 'zod';
import type { Storage } from '../storage.js';
import type { PrimaryRecord } from './primary-record.js';

/** What versions, scrubbing and cold starts need of their container. */
export interface StorageHost {
  readonly dataFolder: string;
  readonly record: PrimaryRecord;
  spec(): ContainerSpec;
  /** The link to a peer that responds. */
  control(peer: number): RpcPeer | undefined;
  /** The storage that is open here as the primary, or as a live replica. */
  primary(): Storage | null;
  replica(): Storage | null;
  /** The last round of a copy is in progress: the files must not change. */
  isPacking(): boolean;
  /** The primary's files are about to get this version. @throws when they must not */
  willStamp?(version: StorageVersion): void;
  emit(event: ContainerEvent): void;
  restart(reason: string): void;
}

/** What the containers of a DRVM ask each other about its storage, over the control lane. */
const StorageMethods = {
  /** From the primary: this version is committed. Response: the latest one that the peer knows. */
  'storage.committed': z.object({ version: StorageVersion }),
  /** Response: a Report. */
  'storage.survey': z.object({}),
  /** From the container that was elected: all processes end. `isReset`: all copies are kept aside. */
  'storage.restarting': z.object({ isReset: z.boolean() }),
  /** Response body: the page with this checksum, from any copy; empty if there is none. */
  'storage.page': z.object({
    content: z.int().min(1),
    index: z.int().min(0),
    sum: z.int(),
    length: z.int().min(1),
  }),
} as const;
type Method = keyof typeof StorageMethods;
export type StorageParams<M extends Method> = z.output<(typeof StorageMethods)[M]>;

const CALL_TIMEOUT_MS = 10_000;

export function handle<M extends Method>(
  rpc: RpcPeer,
  method: M,
  work: (params: StorageParams<M>) => unknown,
): void {
  rpc.handle(method, (params) => work(StorageMethods[method].parse(params) as StorageParams<M>));
}

/** @returns null when the peer has not responded */
export async function ask<M extends Method>(
  rpc: RpcPeer | undefined,
  method: M,
  params: StorageParams<M>,
): Promise<{ result: unknown; body: Uint8Array } | null> {
  return rpc?.call(method, params, { timeoutMs: CALL_TIMEOUT_MS }).catch(() => null) ?? null;
}

export const peersOf = ({ peers, index }: ContainerSpec): number[] =>
  peers.map((peer) => peer.index).filter((peer) => peer !== index);

export const nodeNameOf = ({ peers }: ContainerSpec, index: number): string =>
  peers.find((peer) => peer.index === index)?.nodeName ?? `node ${index}`;

export function emitEvent(
  host: StorageHost,
  event: Pick<ContainerEvent, 'kind' | 'text' | 'data' | 'storageVersion'>,
): void {
  const spec = host.spec();
  host.emit({
    ...event,
    drvmId: spec.drvmId,
    pid: null,
    node: nodeNameOf(spec, spec.index),
    at: new Date().toISOString(),
  });
}
