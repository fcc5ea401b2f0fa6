import type { ExtentChange } from './extent-store.js';

/** The copies of remote extents on one node. Each call rejects when the node cannot be reached, or its disk fails. */
export interface Holder {
  /** Resolves when the file is durable. */
  put(name: string, stored: Uint8Array): Promise<void>;
  /** @returns the start of `into` that was filled: less, or nothing, where the file is short or missing */
  get(name: string, at: number, into: Uint8Array): Promise<Uint8Array>;
  /** Whether the file holds an extent of this length, with the right checksums. */
  verify(name: string, length: number): Promise<boolean>;
  list(): Promise<string[]>;
  remove(names: readonly string[]): Promise<void>;
  /** Moves files to where nothing removes them. */
  keepAside(names: readonly string[]): Promise<void>;
}

export interface ExtentNode {
  readonly index: number;
  readonly diskBytes: number;
  /** Of the link to it; null: it does not respond. */
  readonly session: string | null;
  readonly isRetiring: boolean;
  /** Whether it has the primary's store and keeps it, or is about to get it. */
  readonly store: 'has' | 'gets' | null;
}

/** What the placement of extents needs of the primary. It has no timer, clock or I/O of its own. */
export interface ExtentHost {
  /** On how many nodes each extent is to be. */
  readonly copies: number;
  /** How far the primary's store may run ahead of evictions before writers wait. */
  readonly stagingBytes: number;
  nodes(): readonly ExtentNode[];
  holder(node: number): Holder;
  /** Whether data may leave the primary's store. */
  mayOverflow(): boolean;
  /** The store is being copied or closed, and must not change. */
  isFrozen(): boolean;
  /** Applies a change here and on the replicas. @throws DrvsError when the disk here does not take it */
  change(change: ExtentChange): void;
  /** Resolves with true once no copy of the store that lacks a change made so far can become the primary's. */
  checkpoint(): Promise<boolean>;
  lineage(): number;
  /** Calls that had to wait may succeed now. */
  wake(): void;
  /** A copy was found damaged or missing, and has been replaced, or cannot be. */
  report(kind: 'repaired' | 'damaged', key: number, node: number): void;
  nowMs(): number;
  /** A whole number from 1 to 2 ** bits - 1. */
  random(bits: number): number;
}
