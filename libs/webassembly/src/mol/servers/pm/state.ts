import { type Endpoint, Message } from '@drvs/drvmm-core';
import type { Credentials } from '../../../abi/credentials.js';
import type { ProcessTerms } from '../../../abi/process-terms.js';
import type { ServerPort } from '../../../abi/server.js';
import type { Accounts } from '../../userland/accounts.js';
import type { ProcessEntry, ProcessTable } from './table.js';

/** A program to be run by a process, as its call asks for it. */
export interface ProgramRequest {
  /** Descriptor of the directory that `path` begins at. */
  readonly directory: number;
  readonly path: Uint8Array;
  readonly args: readonly string[];
  readonly env: readonly string[];
}

export interface SpawnRequest extends ProgramRequest {
  /** (descriptor of the child, descriptor of the caller); null: all that do not close at exec. */
  readonly files: readonly (readonly [number, number])[] | null;
  readonly foundsGroup: boolean;
  readonly isForeground: boolean;
  /** Of the node where it is to begin; null: any. */
  readonly index: number | null;
}

/** What PM has done by the kernels, beyond its own table. */
export interface PmActions {
  /** Whether a replicated process repeats, after a failover, a `kill` that has had its effect. */
  repeatsKill?(caller: ProcessEntry): boolean;
  /** Sends a signal to a process that lives; settled when it has had its effect. */
  signal(entry: ProcessEntry, signal: number): Promise<void>;
  /** The same to a group, and to the children that its members are just making. */
  signalGroup(entries: readonly ProcessEntry[], signal: number): Promise<void>;
  /** Moves a process; `done` gets the status for the one who asked. */
  migrate(entry: ProcessEntry, index: number, done: (status: number) => void): void;
  hasNode(index: number): boolean;
  /** Indexes of all nodes. */
  nodes(): number[];
  /** Has the process go on under these terms. @returns OK, or why it could not be updated */
  setTerms(entry: ProcessEntry, terms: ProcessTerms): Promise<number>;
  /** The process, and the files that it has open from now on, are of another user or other groups. */
  setCredentials(entry: ProcessEntry, credentials: Credentials): void;
  /** For as long as `work` takes, the primary does not move. */
  trackInProgress<T>(work: () => T | Promise<T>): Promise<T>;
  readonly origins: ProcessOrigins;
  readonly accounts: Accounts;
}

/** How programs make processes. Each returns a negative status when it cannot. */
export interface ProcessOrigins {
  /** Starts a program as a child. @returns its pid */
  spawn(parent: ProcessEntry, request: SpawnRequest): Promise<number>;
  /** `index`: of the node where the child begins; null: its parent's. @returns the pid of the child */
  fork(parent: ProcessEntry, index: number | null): Promise<number>;
  /** The process goes on as another program. @returns OK */
  exec(entry: ProcessEntry, request: ProgramRequest): Promise<number>;
}

/** What the calls of PM share. */
export class PmState {
  readonly #reply = new Message();
  /** Requests of those who wait for a child. */
  readonly waiting = new Map<Endpoint, Message>();

  constructor(
    readonly port: ServerPort,
    readonly table: ProcessTable,
    readonly actions: PmActions,
  ) {}

  reply(to: Endpoint, type: number, word = 0): void {
    this.#reply.clear();
    this.#reply.type = type;
    this.#reply.words[2] = word;
    this.port.reply(to, this.#reply);
  }
}

/** A call of the table. It replies, now or later. */
export type PmCall = (pm: PmState, caller: ProcessEntry, request: Message, data: Uint8Array) => void;
