/** A guest's serial line, as a console that is always open. */

import type { Duplex } from 'node:stream';
import { guestName } from '@drvs/contracts';
import { Changes } from '../../driver/changes.js';
import type { Console } from '../../processes/consoles.js';
import { Screen } from '../../processes/screen.js';
import type { GuestRecord } from '../record.js';

/** Above the numbers of tasks' consoles. */
export const SERIAL_CONSOLES_FROM = 100;

export class SerialConsole implements Console {
  readonly number: number;
  readonly openedAt = Date.now();
  readonly screen = new Screen();
  readonly changes = new Changes();
  #stream: Duplex | null = null;

  constructor(private readonly record: GuestRecord) {
    this.number = SERIAL_CONSOLES_FROM + record.number;
    if (record.screen) this.screen.restore(record.screen.end, Buffer.from(record.screen.base64, 'base64'));
    record.screen = undefined;
  }

  get isAttached(): boolean {
    return this.#stream?.destroyed === false;
  }

  attach(stream: Duplex | null): void {
    this.#stream?.destroy();
    this.#stream = stream;
    stream?.on('data', (bytes: Buffer) => {
      this.screen.append(bytes);
      this.changes.notify();
    });
  }

  describe(): ReturnType<Console['describe']> {
    const { number, instance } = this.record;
    return {
      pid: number,
      command: `serial console (${guestName(number)})`,
      rows: 24,
      columns: 80,
      startedAt: instance?.startedAt ?? this.openedAt,
    };
  }

  input(bytes: Uint8Array): number {
    if (this.#stream?.writableNeedDrain) return 0;
    this.#stream?.write(Buffer.from(bytes));
    return bytes.length;
  }

  hasEnded(): boolean {
    return false;
  }

  exit(): null {
    return null;
  }

  // A serial line has no size, and no session to end.
  resize(): void {}
  repaint(): void {}
  hangUp(): void {}
  forget(): void {}
}
