import { type Endpoint, Message } from '@drvs/drvmm-core';
import type { ServerPort } from '../../../abi/server.js';
import {
  FD,
  LENGTH,
  POLL_RESULT_BYTES,
  VFS_CLOSE,
  VFS_READ,
  VFS_SELECT,
  VFS_WRITE,
} from '../../../abi/vfs-calls.js';
import type { TerminalDriver } from '../device.js';
import type { VfsHandover } from '../handover.js';
import { VfsServer } from '../main.js';
import { MemoryStore } from '../store.js';

export interface Reply {
  type: number;
  text: string;
  data: Buffer;
  message: Message;
}

const LOGS: TerminalDriver = { write: (_minor, bytes) => bytes.length, at: () => undefined };
const READ_BYTES = 65_536;

/** VFS with its processes only as endpoints, for tests of calls that wait. */
export class VfsHarness {
  /** The latest to each process. */
  readonly replies = new Map<Endpoint, Reply>();
  givenBack: { message: Message; data: Uint8Array }[] = [];
  readonly #store = new MemoryStore();
  vfs: VfsServer;

  readonly port: ServerPort = {
    reply: (to, reply, bytes) => {
      const message = new Message();
      message.copyFrom(reply);
      const data = Buffer.from(bytes ?? []);
      this.replies.set(to, { type: reply.type, text: data.toString(), data, message });
    },
    notify: () => {},
    isOwn: () => {},
    post: () => {},
    putBack: (_caller, message, data) => void this.givenBack.push({ message, data }),
    now: () => Date.UTC(2030, 0, 2),
  };

  constructor(private readonly terminal: TerminalDriver = LOGS) {
    this.vfs = this.#start();
  }

  #start(handover?: VfsHandover): VfsServer {
    return new VfsServer({
      port: this.port,
      store: this.#store,
      devices: { terminal: this.terminal, random: (target) => target.fill(7) },
      limitBytes: 1_000_000,
      handover,
    });
  }

  /** Simulates a switchover. */
  move(handover: VfsHandover): void {
    this.vfs = this.#start(handover);
    for (const { message, data } of this.givenBack.splice(0)) this.vfs.onMessage(message, data);
  }

  /** Makes a call. @returns its reply; undefined: it waits, and `replies` will have it. */
  ask(
    from: Endpoint,
    type: number,
    words: Record<number, number>,
    data: string | Uint8Array = '',
  ): Reply | undefined {
    const message = new Message();
    message.type = type;
    message.words[0] = from;
    for (const place in words) message.words[place] = words[place]!;
    if (type === VFS_READ) message.doubles[LENGTH] = READ_BYTES;
    this.replies.delete(from);
    this.vfs.onMessage(message, typeof data === 'string' ? Buffer.from(data) : data);
    return this.replies.get(from);
  }

  read = (from: Endpoint, fd: number) => this.ask(from, VFS_READ, { [FD]: fd });
  write = (from: Endpoint, fd: number, data: string | Uint8Array) =>
    this.ask(from, VFS_WRITE, { [FD]: fd }, data);
  close = (from: Endpoint, fd: number) => this.ask(from, VFS_CLOSE, { [FD]: fd })!.type;

  /** @returns POLL_READY and so on. */
  poll(from: Endpoint, fd: number, kind: number): number {
    const asked = Buffer.alloc(8);
    asked.writeInt32LE(fd);
    asked.writeInt32LE(kind, 4);
    const { data } = this.ask(from, VFS_SELECT, {}, asked)!;
    return data.subarray(0, POLL_RESULT_BYTES).readInt32LE(4);
  }
}
