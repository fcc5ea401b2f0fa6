import type { CallTimer } from './call-timer.js';
import type { Copies } from './copies.js';
import type { Delivery } from './delivery.js';
import type { Losses } from './losses.js';
import type { Migration } from './migration.js';
import type { Places } from './places.js';
import type { PrimaryChange } from './primary-change.js';
import type { ProcessTable } from './process-table.js';
import type { Rendezvous } from './rendezvous.js';

/** What was refused; hostile peers make these grow and nothing else. */
export interface IpcCounters {
  localMessages: number;
  framesSent: number;
  framesDropped: number;
}

/** The parts of one kernel, as they see each other. */
export interface Parts {
  readonly index: number;
  /** The container that has the servers and the authoritative directory, as far as is known here. */
  primary: number;
  /** When the primary is lost another one will come: calls to servers wait for it. */
  awaitsPrimary: boolean;
  readonly callTimer: CallTimer;
  readonly primaryChange: PrimaryChange;
  readonly counters: IpcCounters;
  readonly table: ProcessTable;
  readonly places: Places;
  readonly rendezvous: Rendezvous;
  readonly copies: Copies;
  readonly delivery: Delivery;
  readonly losses: Losses;
  readonly migration: Migration;
}
