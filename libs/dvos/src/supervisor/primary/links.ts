/** Passes each init's relayed connection to the session of its task. */
import type { InitSession } from '../init/session.js';
import { LinkFrame, type LinkMessage } from '../slice/protocol.js';
import type { Places } from './places.js';
import type { Task } from './task.js';
import type { TaskTable } from './task-table.js';

const MAX_FRAME_BYTES = 64 * 1024;

export class Links {
  readonly #connections = new WeakMap<InitSession, { from: number; connection: number }>();

  constructor(
    private readonly places: Pick<Places, 'sendToInit'>,
    private readonly table: TaskTable,
  ) {}

  isConnected({ session }: Task): boolean {
    return this.#connections.has(session);
  }

  receive(from: number, { kind, pid, connection, bytes }: Required<LinkMessage>): void {
    const task = this.table.find(pid);
    if (task === undefined) return;
    const { session } = task;
    if (kind === LinkFrame.opened) {
      if (task.index !== from) return;
      this.#connections.set(session, { from, connection });
      session.attach((data) => this.#send(from, pid, connection, data));
      return;
    }
    const current = this.#connections.get(session);
    if (current?.from !== from || current.connection !== connection) return;
    if (kind === LinkFrame.fromInit) session.receive(bytes);
    else this.disconnect(task);
  }

  disconnect({ session }: Task): void {
    this.#connections.delete(session);
    session.disconnected();
  }

  #send(to: number, pid: number, connection: number, data: Uint8Array): void {
    for (let at = 0; at < data.length; at += MAX_FRAME_BYTES) {
      const bytes = data.subarray(at, at + MAX_FRAME_BYTES);
      this.places.sendToInit(to, { kind: LinkFrame.toInit, pid, connection, bytes });
    }
  }
}
