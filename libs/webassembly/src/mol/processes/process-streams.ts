/** The standard streams of mol's processes: TTY has their output, and VFS their input and their clients' positions. */
import type { InputStatus } from '@drvs/contracts';
import { unlessAborted } from '@drvs/drvmm-core/async';
import { ChangesByPid } from '@drvs/dvos/driver';
import { AttachedStreams, type OutputRequest, type OutputSource } from '@drvs/dvos/processes';
import type { TtyControl } from '../../storage/tty/main.js';
import type { VfsControl } from '../../storage/vfs/control.js';
import type { ProcessEntry, ProcessTable } from '../servers/pm/table.js';

interface ProcessStreamsOptions {
  readonly table: ProcessTable;
  readonly vfs: VfsControl;
  readonly tty: TtyControl;
  /** Aborted when this container stops being the primary. */
  readonly leaving: AbortSignal;
  /** Resolves when the replicas have everything done so far. */
  settled(): Promise<void>;
  /** @throws DrvsError NotFound */
  known(pid: number): ProcessEntry;
}

export class ProcessStreams extends AttachedStreams {
  readonly #o: ProcessStreamsOptions;
  /** Notified when a process has written, read or ended. */
  readonly #changes = new ChangesByPid();

  constructor(options: ProcessStreamsOptions) {
    const { vfs, tty, leaving } = options;
    super(leaving);
    this.#o = options;
    const wake = (pid: number): void => this.#changes.notify(pid);
    leaving.addEventListener('abort', tty.onOutput(wake));
    vfs.attachments.onRead = wake;
    for (const pid of vfs.attachments.lines()) this.expectClient(pid);
  }

  protected sourceOf({ pid, attached }: OutputRequest, signal: AbortSignal): OutputSource {
    const { tty, leaving } = this.#o;
    const entry = this.#o.known(pid);
    return {
      end() {
        leaving.throwIfAborted();
        return tty.extent(pid).end;
      },
      hasEnded: () => entry.ending !== null,
      exit: () => ({ ...entry.ending! }),
      read: async (offset) => {
        const pieces = tty.read(pid, offset);
        // After a failover, writes that were not replicated may be repeated in another order.
        if (attached) await unlessAborted(unlessAborted(this.#o.settled(), leaving), signal);
        return pieces;
      },
      until: (isMet) => this.#changes.until(pid, isMet, signal, leaving),
    };
  }

  acknowledge({ pid, offset, close }: { pid: number; offset: number; close: boolean }): void {
    this.#o.known(pid);
    this.#o.vfs.fromClient(pid, { kind: 'acknowledge', offset, close });
    this.expectClient(pid);
  }

  input({ pid, offset, end }: { pid: number; offset: number; end: boolean }, bytes: Uint8Array): InputStatus {
    const { vfs } = this.#o;
    if (this.#o.known(pid).ending !== null) return { nextOffset: offset, closed: true };
    vfs.fromClient(pid, { kind: 'input', offset, bytes, end });
    return vfs.attachments.inputStatus(pid);
  }

  protected untilInputRoom(pid: number, signal: AbortSignal): Promise<void> {
    const entry = this.#o.known(pid);
    const hasRoom = (): boolean => entry.ending !== null || this.#o.vfs.attachments.inputRoom(pid) !== 0;
    return this.#changes.until(pid, hasRoom, signal, this.closed);
  }

  protected release(pid: number): void {
    if (!this.#o.vfs.attachments.has(pid)) return;
    const isAlive = this.#o.table.byPid(pid)?.ending === null;
    this.#o.vfs.fromClient(pid, { kind: isAlive ? 'detach' : 'remove' });
  }

  ended({ pid, origin }: ProcessEntry): void {
    if (pid === origin && !this.#o.vfs.attachments.isAttached(pid)) this.detach(pid);
    this.#changes.notify(pid);
  }
}
