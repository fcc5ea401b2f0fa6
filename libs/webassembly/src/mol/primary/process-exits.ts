import type { ContainerEvent, ExitStatus } from '@drvs/contracts';
import { type Ending, isFault } from '@drvs/dvos/processes';
import { ROOT } from '../../abi/credentials.js';
import { DEFAULT_TERMS } from '../../abi/process-terms.js';
import type { TemporaryFiles } from '../../storage/files/temporary-files.js';
import type { EndedReport } from '../nodes/systask.js';
import type { Protection } from '../process-replication/protection.js';
import type { FormerProcess } from '../processes/process-journal.js';
import type { ProcessMaker } from '../processes/process-maker.js';
import type { ProcessStreams } from '../processes/process-streams.js';
import type { SignalDelivery } from '../processes/signal-delivery.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';
import { endData, endText, isLost, NODE_LOST } from './exit-reasons.js';
import type { PrimaryOptions } from './primary.js';

export type EmitProcessEvent = (
  kind: ContainerEvent['kind'],
  pid: number,
  index: number,
  text: string,
  data?: ContainerEvent['data'],
) => void;

interface ExitsOptions
  extends Pick<PrimaryOptions, 'ipc' | 'journal' | 'vfs' | 'tty' | 'ds' | 'limitWarnings'> {
  readonly table: ProcessTable;
  readonly origins: ProcessMaker;
  readonly signals: SignalDelivery;
  readonly streams: ProcessStreams;
  readonly protection: Protection;
  /** A replicated process has ended, perhaps while it was being recovered. */
  landed(entry: ProcessEntry): void;
  readonly temporaryFiles: TemporaryFiles;
  /** Aborted when another container becomes the primary. */
  readonly leaving: AbortSignal;
  readonly report: EmitProcessEvent;
}

/** Records the exit of a process in every server, and wakes those who wait for it. */
export class ProcessExits {
  readonly #endWaiters = new Map<number, Set<() => void>>();

  constructor(private readonly o: ExitsOptions) {}

  /** After a restart of the container: what the journal knows as alive has ended with it. */
  restoreFromJournal(ending: Ending, sparesRestartable: boolean): void {
    const { journal } = this.o;
    const now = Date.now();
    for (const former of journal.former) {
      // It begins again.
      if (this.o.table.byPid(former.pid) !== undefined) continue;
      if (sparesRestartable && journal.isRestartable(former.pid)) continue;
      if (former.ending === null) {
        journal.ended(former.pid, ending, now);
        this.o.report(
          'process.exited',
          former.pid,
          former.index,
          `${former.command}: ${ending.reason}`,
          endData(former.command, ending),
        );
      }
      this.#remember(former, former.ending ?? ending, former.ending === null ? now : former.endedAt);
    }
  }

  /** A row for one that has ended and of which only the journal knows. */
  #remember(former: FormerProcess, ending: Ending, endedAt: number): void {
    const { pid } = former;
    this.o.table.addEnded({
      ...former,
      pgid: pid,
      sid: pid,
      origin: pid,
      news: null,
      isPlaced: false,
      onChild: 0,
      terms: DEFAULT_TERMS,
      credentials: ROOT,
      endpoint: 0 as ProcessEntry['endpoint'],
      programHash: '',
      state: 'ended',
      cpuMs: 0,
      childrenCpuMs: 0,
      memoryBytes: 0,
      ending,
      endedAt,
    });
  }

  async wait(entry: ProcessEntry, signal: AbortSignal): Promise<ExitStatus> {
    if (entry.ending === null) {
      await new Promise<void>((resolve) => {
        const stop = this.#onEnd(entry, resolve);
        const giveUp = () => {
          stop();
          resolve();
        };
        for (const given of [signal, this.o.leaving]) given.addEventListener('abort', giveUp, { once: true });
      });
      signal.throwIfAborted();
      this.o.leaving.throwIfAborted();
    }
    return { ...entry.ending! };
  }

  /** Calls `listener` when the process ends. @returns what takes the wish back. */
  #onEnd(entry: ProcessEntry, listener: () => void): () => void {
    const waiters = this.#endWaiters.get(entry.pid) ?? new Set();
    if (entry.ending === null) this.#endWaiters.set(entry.pid, waiters.add(listener));
    return () => {
      waiters.delete(listener);
      if (waiters.size === 0 && this.#endWaiters.get(entry.pid) === waiters)
        this.#endWaiters.delete(entry.pid);
    };
  }

  ended(report: EndedReport): void {
    const { pid, ending, cpuMs } = report;
    const entry = this.o.table.byEndpoint(report.endpoint as ProcessEntry['endpoint']);
    if (entry === undefined) this.#endedUnknown(pid, ending);
    if (entry === undefined || entry !== this.o.table.byPid(pid)) return;
    if (entry.pid !== pid) throw new Error(`the row of process ${pid} is damaged`);
    entry.cpuMs = cpuMs;
    this.end(entry, ending);
  }

  /** Its row was lost with a former instance of PM: the journal knows that it lived. */
  #endedUnknown(pid: number, ending: Ending): void {
    const { journal, tty } = this.o;
    const former = journal.living(pid);
    if (former === undefined || this.o.table.byPid(pid) !== undefined) return;
    const now = Date.now();
    tty.close(pid);
    this.#remember(former, ending, now);
    journal.ended(pid, ending, now);
    this.o.report(
      'process.exited',
      pid,
      former.index,
      endText(former.command, ending),
      endData(former.command, ending),
    );
  }

  end(entry: ProcessEntry, ending: Ending): void {
    const { vfs, tty, ds, journal, ipc, protection } = this.o;
    if (ending.reason?.startsWith(NODE_LOST) && protection.recover(entry, ending.reason)) return;
    protection.forget(entry);
    const now = Date.now();
    vfs.detach(entry.endpoint);
    ds.detach(entry.endpoint);
    ipc.forgetLocation(entry.endpoint);
    const birth = this.o.origins.births.get(entry.pid);
    this.o.origins.births.delete(entry.pid);
    if (birth) this.o.temporaryFiles.release(birth.temporaryFiles);
    tty.close(entry.pid);
    for (const forgotten of this.o.table.end(entry, ending, now)) tty.remove(forgotten.pid);
    journal.ended(entry.pid, ending, now);
    this.o.signals.release(entry);
    if (entry.replication !== undefined) this.o.landed(entry);
    // Of what users have started: a shell's commands are reported to the shell, thousands in a second.
    if (entry.origin === entry.pid || isLost(ending)) {
      const data = endData(entry.command, ending);
      this.o.report('process.exited', entry.pid, entry.index, endText(entry.command, ending), data);
    } else if (isFault(ending))
      this.o.limitWarnings.about(
        entry.pid,
        entry.command,
        `was terminated by ${ending.signal}: ${ending.reason}`,
      );
    this.o.streams.ended(entry);
    const waiters = this.#endWaiters.get(entry.pid);
    this.#endWaiters.delete(entry.pid);
    if (waiters) for (const wake of waiters) wake();
  }
}
