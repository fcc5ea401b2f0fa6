import type { Endpoint, Message } from '@drvs/drvmm-core';
import { STREAM_CONNECTION, STREAM_PLACE, STREAM_RIGHTS, STREAM_SIDE } from '../abi/vfs-calls.js';
import type { StreamEnd } from './stream-end.js';
import type { EndName, Guard, Streams } from './streams.js';

/** A descriptor that is a connection. */
export interface OpenStream {
  readonly name: EndName;
  /** RIGHT bits. */
  readonly rights: number;
}

/**
 * Which descriptors of the processes here are connections, so that their bytes go straight to the other end's container. VFS has said so
 * once, and only the process itself can change it, by calls that are seen here. A process that comes from elsewhere asks again.
 */
export class GuestStreams {
  readonly #byProcess = new Map<Endpoint, Map<number, OpenStream>>();

  constructor(
    /** The container where the processes are. */
    readonly node: number,
    public ends: Streams,
    /** The address of a host outside; SUSPENDED: the caller is roused when it is known; or why there is none. */
    readonly lookUp: (name: string, caller: Endpoint) => number,
    private readonly guard: Guard = (work) => work(),
  ) {}

  /** INET has begun anew: VFS is to be asked again about all. @returns the processes that had any */
  renew(ends: Streams): Endpoint[] {
    const processes = [...this.#byProcess.keys()];
    this.#byProcess.clear();
    this.ends = ends;
    return processes;
  }

  find(process: Endpoint, fd: number): OpenStream | undefined {
    if (this.#byProcess.size === 0) return undefined;
    return this.#byProcess.get(process)?.get(fd);
  }

  /** VFS has replied that this descriptor is a connection. */
  learn(process: Endpoint, fd: number, { words, doubles }: Message): OpenStream {
    return this.put(process, fd, {
      name: {
        connection: doubles[STREAM_CONNECTION]!,
        side: words[STREAM_SIDE]!,
        place: words[STREAM_PLACE]!,
      },
      rights: words[STREAM_RIGHTS]!,
    });
  }

  put(process: Endpoint, fd: number, stream: OpenStream): OpenStream {
    this.#byProcess.getOrInsert(process, new Map()).set(fd, stream);
    return stream;
  }

  /** The descriptor may be another file from now on, or have other rights; without `fd`, all of them. */
  forget(process: Endpoint, fd?: number): void {
    if (this.#byProcess.size === 0) return;
    const known = this.#byProcess.get(process);
    if (fd !== undefined) known?.delete(fd);
    if (fd === undefined || known?.size === 0) this.#byProcess.delete(process);
  }

  /** Those of which the ends are not here. */
  forgetAbsent(process: Endpoint): void {
    for (const [fd, { name }] of this.#byProcess.get(process) ?? [])
      if (this.ends.find(name) === undefined) this.forget(process, fd);
  }

  /** The process lives at `to` now, and what it alone uses here goes with it. */
  departed(process: Endpoint, to: number): void {
    const mine = this.#byProcess.get(process);
    if (mine === undefined) return;
    this.#byProcess.delete(process);
    this.guard(() => {
      for (const { name } of mine.values()) {
        const end = this.ends.find(name);
        if (end !== undefined && !this.#isUsed(end)) this.ends.give(end, to);
      }
    });
  }

  #isUsed({ connection, side }: StreamEnd): boolean {
    for (const streams of this.#byProcess.values())
      for (const { name } of streams.values())
        if (name.connection === connection && name.side === side) return true;
    return false;
  }
}
