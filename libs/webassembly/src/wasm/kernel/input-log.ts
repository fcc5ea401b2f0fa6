import type { Endpoint } from '@drvs/drvmm-core';

/** What a replicated process takes along in its record. */
export interface PackedLog {
  /** The IPC sequence number of its latest call that has ended. */
  readonly sequence: number;
  /** The serial number of the latest signal that it has had from the primary. */
  readonly signalSerial: number;
  /** The call that it waits for; bytes in Base64. */
  readonly request: {
    readonly to: number;
    readonly message: string;
    readonly data: string;
    readonly isSent: boolean;
  } | null;
}

/** Stands between a replicated process and whatever could differ in a second run of it (mol/process-replication). */
export interface InputLog {
  /** The process is repeating what a lost copy of it has done: nothing may interrupt it. */
  readonly isReplaying: boolean;
  /** A clock was read. @returns the reading that the process is to get */
  clock(ms: number): number;
  /** `memory.grow`, which `grow` carries out. */
  grow(grow: () => number): number;
  /** The node lacks so much for the process to grow. If the copy that is kept for its checkpoints has that, it is given up. */
  yieldMemory(lackingBytes: number): void;
  /** As `Caller.sendrec`. */
  sendrec(to: Endpoint, data: Uint8Array): number;
  /** A suspended `sendrec` has ended; the process has its outcome. */
  completed(): void;
  /** The process was changed at a point that a replay could not find again, as by a signal. */
  disturbed(): void;
  /** The process has become another program. */
  replaced(): void;
  /** The process is between two turns, and may have been frozen until now. */
  atRest(): void;
  pack(): PackedLog;
  /** The process has ended or left. */
  close(): void;
}
