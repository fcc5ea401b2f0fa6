/** An Ethernet switch between the guests' second interfaces, and nothing else. QEMU sends each frame after its length (4 bytes). */

import type { Duplex } from 'node:stream';

const MAX_FRAME_BYTES = 128 * 1024;
const MAX_QUEUED_BYTES = 256 * 1024;
const MAX_ADDRESSES = 4_096;
const [TARGET, SOURCE, MAC_BYTES] = [4, 10, 6];

export class Lan {
  readonly #ports = new Set<Duplex>();
  readonly #learned = new Map<number, Duplex>();

  attach(port: Duplex): Duplex {
    let input: Buffer = Buffer.alloc(0);
    this.#ports.add(port);
    port.on('close', () => this.#ports.delete(port));
    return port.on('data', (bytes: Buffer) => {
      input = Buffer.concat([input, bytes]);
      while (input.length >= 4) {
        const end = 4 + input.readUInt32BE();
        if (end > MAX_FRAME_BYTES) port.destroy();
        if (end > input.length) return;
        if (end >= SOURCE + MAC_BYTES) this.#forward(port, input.subarray(0, end));
        input = input.subarray(end);
      }
    });
  }

  #forward(from: Duplex, frame: Buffer): void {
    if (this.#learned.size >= MAX_ADDRESSES) this.#learned.clear();
    this.#learned.set(frame.readUIntBE(SOURCE, MAC_BYTES), from);
    const isMulticast = (frame[TARGET]! & 1) === 1;
    const known = isMulticast ? undefined : this.#learned.get(frame.readUIntBE(TARGET, MAC_BYTES));
    for (const port of known?.writable ? [known] : this.#ports)
      if (port !== from && port.writableLength < MAX_QUEUED_BYTES) port.write(frame);
  }
}
