/** Where the sessions of an SSH connection run: in the person's login task, or after a jump in one of their jobs. */
import type { SessionTarget, StreamTarget } from '@drvs/contracts';
import type { DrvmLink } from '../drvm-link.js';
import { DrvmStream } from '../drvm-stream.js';

export class Destination {
  constructor(
    readonly link: DrvmLink,
    private readonly jobHost?: string,
  ) {}

  openSession(session: Omit<SessionTarget, 'kind' | 'user'>): Promise<DrvmStream> {
    const [{ user }, host] = [this.link, this.jobHost];
    return DrvmStream.open(
      this.link,
      host === undefined
        ? { kind: 'session', user, ...session }
        : { kind: 'job-session', host, user, ...session },
    );
  }

  /** To `localhost`. Outside a job, that is any task which listens on the port. */
  openPort(port: number): Promise<DrvmStream> {
    return this.#open(port, { kind: 'port', port, user: this.link.user });
  }

  /** To the task in which the sessions run, and no other. */
  openOwnPort(port: number): Promise<DrvmStream> {
    return this.#open(port, { kind: 'host', address: '127.0.0.1', port, user: this.link.user });
  }

  #open(port: number, outsideJob: StreamTarget): Promise<DrvmStream> {
    const [{ user }, host] = [this.link, this.jobHost];
    return DrvmStream.open(this.link, host === undefined ? outsideJob : { kind: 'job', host, port, user });
  }
}
