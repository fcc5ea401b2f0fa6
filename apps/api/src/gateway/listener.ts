import { type AddressInfo, createServer, type ServerOpts, type Socket } from 'node:net';
import { Logger } from '@nestjs/common';

/** The gateway that this one replaces frees its ports within moments. */
const RETRY_MS = 500;

/** A listening port. One that is taken is asked for again, and does not keep the process from starting. */
export class Listener {
  readonly #server;
  #address = '';
  #retry: NodeJS.Timeout | undefined;

  constructor(options: ServerOpts, accept: (socket: Socket) => void) {
    this.#server = createServer({ noDelay: true, ...options }, accept);
  }

  /** Null while it does not listen. */
  get port(): number | null {
    return (this.#server.address() as AddressInfo | null)?.port ?? null;
  }

  /** Resolves after the first attempt. Without a port it stops listening. */
  listen(host: string, port: number | undefined, onListening: () => void = () => {}): Promise<void> {
    if (this.#address === `${host} ${port}`) return Promise.resolve();
    this.close();
    this.#address = `${host} ${port}`;
    if (port === undefined) return Promise.resolve();
    let reported = '';
    return new Promise((resolve) => {
      this.#server.removeAllListeners('listening').on('listening', () => resolve(onListening()));
      this.#server.removeAllListeners('error').on('error', ({ message }) => {
        if (message !== reported) new Logger('Gateway').warn(message);
        reported = message;
        if (!this.#server.listening)
          this.#retry = setTimeout(() => this.#server.listen(port, host), RETRY_MS).unref();
        resolve();
      });
      this.#server.listen(port, host);
    });
  }

  /** Open connections go on. */
  close(): void {
    clearTimeout(this.#retry);
    this.#server.close();
  }
}
