import { type Endpoint, PM } from '@drvs/drvmm-core';
import { poll } from '@drvs/drvmm-core/async';
import { type Ending, endingOfSignal, SIGKILL, SIGTERM } from '@drvs/dvos/processes';
import type { ProcessIdentity } from '../../wasm/kernel/process.js';
import type { EndedReport } from '../nodes/systask.js';
import { NODE_LOST } from '../primary/exit-reasons.js';
import type { Primary } from '../primary/primary.js';
import type { ContainerParts } from './parts.js';

/** After a stop, exit reports get this long to reach the primary. */
const REPORTS_GRACE_MS = 2_000;
const POLL_MS = 20;

/** Takes the exits of this node's guests to the primary. */
export class ExitReports {
  /** Exits that came while the primary, which is here, was frozen or damaged. */
  #held: EndedReport[] = [];

  constructor(private readonly parts: ContainerParts) {}

  ended({ endpoint, pid }: ProcessIdentity, ending: Ending, cpuMs: number): void {
    const report = { endpoint, pid, ending: { ...ending }, cpuMs };
    // The primary has packed its state already: it gets the report when it continues, here or elsewhere.
    if (this.parts.seat !== null && this.parts.switchover.isFrozen && !this.endsStart(endpoint))
      this.#held.push(report);
    else if (this.parts.seat !== null) this.record(this.parts.seat.primary, report);
    else this.#report(report);
  }

  /**
   * Whether a start that is in progress waits for this exit: that of a replicated process, which has ended before it had a backup.
   * A freeze waits for that start, so it must let the report pass.
   */
  endsStart(endpoint: number): boolean {
    const entry = this.parts.seat?.primary.table.byEndpoint(endpoint as Endpoint);
    return entry?.state === 'starting' && entry.replication !== undefined;
  }

  get held(): readonly EndedReport[] {
    return this.#held;
  }

  releaseHeld(): void {
    const held = this.#held;
    this.#held = [];
    for (const report of held) this.#report(report);
  }

  #report(report: EndedReport): void {
    if (this.parts.seat !== null) this.parts.seat.primary.exits.ended(report);
    else this.parts.reports.add(report.endpoint, report.pid, report.ending, report.cpuMs);
  }

  /** An end goes through the tables of all servers, outside of any message: if it meets damage, their next instances get it. */
  record(primary: Primary, report: EndedReport): void {
    try {
      primary.exits.ended(report);
    } catch (error) {
      this.#held.push(report);
      this.parts.rs.crashed(PM, `the exit of process ${report.pid}`, error);
    }
  }

  /** The guests of this node alone: the DRVM goes on without it. */
  async endGuests(graceMs: number): Promise<void> {
    const reason = `the DRVM was stopped on ${this.parts.nodes.nameOf(this.parts.spec.index)}`;
    // Replicated processes get their signal from the primary if that stops too, and go on elsewhere if not.
    for (const { endpoint, log } of this.parts.kernel.all())
      if (log === null) this.parts.kernel.signal(endpoint, SIGTERM, reason);
    await poll(() => this.parts.kernel.size === 0, { timeoutMs: graceMs, intervalMs: POLL_MS });
    for (const { endpoint, log } of this.parts.kernel.all())
      if (log !== null) this.parts.kernel.end(endpoint, endingOfSignal(SIGKILL, `${NODE_LOST}: ${reason}`));
    this.parts.kernel.endAll(endingOfSignal(SIGKILL, reason));
    await poll(() => this.parts.reports.size === 0, { timeoutMs: REPORTS_GRACE_MS, intervalMs: POLL_MS });
  }
}
