import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import { Worker } from 'node:worker_threads';
import type { ContainerPeer } from '@drvs/contracts';
import { FailureDetector } from './failure-detector.js';

const PROBE_EVERY_MS = 100;
/** A datagram is `u8 kind | u16 index of the probed container | u48 secret of the prober`. */
const DATAGRAM_BYTES = 9;
const PROBE = 1;
const ECHO = 2;

/** The responder's whole program. An echo is never echoed, and is no larger than its probe. */
const RESPONDER = `
  const { type, host, port } = process.getBuiltinModule('node:worker_threads').workerData;
  const socket = process.getBuiltinModule('node:dgram').createSocket(type, (datagram, from) => {
    if (datagram.length !== ${DATAGRAM_BYTES} || datagram[0] !== ${PROBE} || from.port === 0) return;
    datagram[0] = ${ECHO};
    socket.send(datagram, from.port, from.address, () => {});
  });
  socket.bind(port, host);`;

type Address = Pick<ContainerPeer, 'index' | 'host' | 'port'>;

export interface ProbesHost {
  readonly self: Address;
  /** The containers to probe now. */
  watched(): readonly Address[];
  /** Resolves when the container has responded over its link. */
  ping(index: number): Promise<unknown>;
  /** Whether a container that ignores probes is only slow, and worth waiting for. */
  isSlow?(index: number): Promise<boolean>;
  fellSilent(index: number): void;
}

/**
 * Distinguishes a node without power or network from a container that is only slow, within a second. Probes are UDP datagrams to the
 * port number of a container's link, where a thread that does nothing else echoes them: it responds while the main thread waits
 * for the disk, collects garbage or queues behind guests. A forged echo can only leave the verdict to the link's own timeout.
 */
export class Probes {
  readonly #host: ProbesHost;
  readonly #detector = new FailureDetector();
  readonly #secret = randomInt(2 ** 47);
  readonly #responder: Worker;
  readonly #socket: Socket;
  readonly #timer: NodeJS.Timeout;

  constructor(host: ProbesHost) {
    this.#host = host;
    const type = isIPv6(host.self.host) ? 'udp6' : 'udp4';
    const failed = ({ message }: Error) =>
      console.error(`UDP probes do not work (${message}): only the link detects an unresponsive node`);
    this.#responder = new Worker(RESPONDER, { eval: true, execArgv: [], workerData: { ...host.self, type } });
    this.#responder.on('error', failed);
    this.#socket = createSocket(type, (datagram) => this.#receive(datagram)).on('error', failed);
    this.#timer = setInterval(() => this.#round(), PROBE_EVERY_MS);
  }

  isSilent(index: number): boolean {
    return this.#detector.has(index);
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    this.#socket.close();
    await this.#responder.terminate();
  }

  #round(): void {
    const watched = this.#host.watched();
    for (const { index, host, port } of watched) {
      const datagram = Buffer.alloc(DATAGRAM_BYTES, PROBE);
      datagram.writeUInt16LE(index, 1);
      datagram.writeUIntLE(this.#secret, 3, 6);
      // A probe that cannot be sent counts as unanswered.
      this.#socket.send(datagram, port, host, () => {});
    }
    const { doubted, silent } = this.#detector.round(watched.map(({ index }) => index));
    for (const index of doubted) {
      this.#host.ping(index).then(
        () => this.#detector.heard(index),
        () => undefined,
      );
      void this.#host.isSlow?.(index).then((isSlow) => {
        if (isSlow) this.#detector.seenAlive(index);
      });
    }
    for (const index of silent) this.#host.fellSilent(index);
  }

  #receive(datagram: Buffer): void {
    const isEcho = datagram.length === DATAGRAM_BYTES && datagram[0] === ECHO;
    if (isEcho && datagram.readUIntLE(3, 6) === this.#secret) this.#detector.heard(datagram.readUInt16LE(1));
  }
}
