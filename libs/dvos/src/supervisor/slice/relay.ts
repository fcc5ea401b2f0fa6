/** Passes bytes between the inits of this node and the primary, without reading them. */

import { once } from 'node:events';
import { chmodSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { logFailure } from '../../driver/log-failure.js';
import { SIGTERM } from '../../processes/signals.js';
import { encodeFrame, Frame } from '../init/frames.js';
import type { Peers } from './peers.js';
import { encodeLinkFrame, LinkFrame, type LinkMessage } from './protocol.js';

/** An init that leaves this much unread is disconnected. Flow control keeps a working one below it. */
const MAX_UNREAD_BYTES = 8 * 1_048_576;

export class Relay {
  readonly #listeners = new Map<number, Server>();
  readonly #connections = new Map<number, { id: number; socket: Socket }>();
  #lastId = 0;
  #isTerminating = false;

  constructor(
    private readonly peers: Peers,
    private readonly primaryIndex: () => number,
  ) {}

  /** `path` is on a local file system, in a folder that only this task and the supervisor can reach. */
  async listen(pid: number, path: string): Promise<void> {
    if (this.#listeners.has(pid)) return;
    rmSync(path, { force: true });
    const server = createServer((socket) => this.#accept(pid, socket)).listen(path);
    this.#listeners.set(pid, server);
    try {
      await once(server, 'listening');
      chmodSync(path, 0o666);
    } catch (error) {
      this.stopListening(pid);
      throw error;
    }
    server.on('error', logFailure(`accepting the init of task ${pid}`));
  }

  stopListening(pid: number): void {
    this.#listeners.get(pid)?.close();
    this.#listeners.delete(pid);
  }

  close(pid: number): void {
    this.stopListening(pid);
    this.#connections.get(pid)?.socket.destroy();
  }

  /** Each init connects again, and repeats what was in transit. */
  reset(): void {
    for (const { socket } of this.#connections.values()) socket.destroy();
    this.#connections.clear();
  }

  /** For a slice that stops without a primary. Each init gets SIGTERM for its command when it has connected again. */
  terminateAll(): void {
    this.#isTerminating = true;
    this.reset();
  }

  /** The primary takes frames again. */
  resume(): void {
    for (const { socket } of this.#connections.values()) socket.resume();
  }

  fromPrimary({ pid, connection, bytes }: Required<LinkMessage>): void {
    const current = this.#connections.get(pid);
    if (current?.id !== connection) return;
    current.socket.write(bytes);
    if (current.socket.writableLength > MAX_UNREAD_BYTES) current.socket.destroy();
  }

  #accept(pid: number, socket: Socket): void {
    // A failed socket closes, which is reported below.
    socket.on('error', () => socket.destroy());
    if (this.#connections.has(pid)) return void socket.destroy();
    if (this.#isTerminating) return void socket.resume().write(encodeFrame(Frame.signal, SIGTERM));
    this.#lastId = (this.#lastId + 1) >>> 0;
    const connection = this.#lastId;
    const primary = this.primaryIndex();
    const send = (kind: number, bytes?: Uint8Array): boolean =>
      this.peers.send(primary, encodeLinkFrame({ kind, pid, connection, bytes }));
    this.#connections.set(pid, { id: connection, socket });
    send(LinkFrame.opened);
    socket.on('data', (bytes: Buffer) => send(LinkFrame.fromInit, bytes) || socket.pause());
    socket.on('close', () => {
      if (this.#connections.get(pid)?.id === connection) this.#connections.delete(pid);
      send(LinkFrame.closed);
    });
  }
}
