import {
  EBADF,
  ENOSYS,
  type Endpoint,
  ESPIPE,
  INTERRUPT_MESSAGE,
  MAX_RIDING_BYTES,
  Message,
  NOTIFY_MESSAGE,
  OK,
  PM,
  VFS,
} from '@drvs/drvmm-core';
import type { Server, ServerPort } from '../abi/server.js';
import {
  FD,
  FDSTAT_KIND,
  FDSTAT_RIGHTS,
  FILE_PIPE,
  LENGTH,
  RIGHTS_DEVICE,
  STAT_KIND_MODE,
  VFS_CLOSE,
  VFS_FDSTAT,
  VFS_FSTAT,
  VFS_LSEEK,
  VFS_PRESTAT,
  VFS_READ,
  VFS_WRITE,
} from '../abi/vfs-calls.js';

/** Kept of what a job writes, both streams together. */
const MAX_OUTPUT_BYTES = 1_048_576;

/** What a job reads, and what it has written. */
export class JobStreams {
  /** Including what was not kept. */
  writtenBytes = 0;
  #position = 0;
  #room = MAX_OUTPUT_BYTES;
  readonly #written: [Uint8Array[], Uint8Array[]] = [[], []];

  constructor(private readonly input: Uint8Array) {}

  read(length: number): Uint8Array {
    const bytes = this.input.subarray(this.#position, this.#position + length);
    this.#position += bytes.length;
    return bytes;
  }

  /** Beyond the limit, output is lost: readers see a gap, and the job gets no error. */
  write(stream: 0 | 1, bytes: Uint8Array): void {
    this.writtenBytes += bytes.length;
    const kept = bytes.slice(0, this.#room);
    this.#room -= kept.length;
    if (kept.length > 0) this.#written[stream].push(kept);
  }

  output(stream: 0 | 1): Buffer {
    return Buffer.concat(this.#written[stream]);
  }
}

/**
 * All that a job of `batch` has of a file system: standard input, output and error, served on its own node. It takes the
 * place of VFS and, with refusals, of PM, so that the same system calls lead here.
 */
export class StreamsServer implements Server {
  readonly #reply = new Message();

  constructor(
    readonly endpoint: typeof VFS | typeof PM,
    private readonly port: ServerPort,
    private readonly jobs: ReadonlyMap<Endpoint, JobStreams>,
  ) {}

  onMessage(message: Message, data: Uint8Array): void {
    const { source, type } = message;
    if (type === NOTIFY_MESSAGE || type === INTERRUPT_MESSAGE) return;
    this.#reply.clear();
    const streams = this.jobs.get(source);
    const isFile = this.endpoint === VFS && streams !== undefined;
    const ride = isFile ? this.#serve(streams, message, data) : undefined;
    if (!isFile) this.#reply.type = ENOSYS;
    this.port.reply(source, this.#reply, ride);
  }

  #serve(streams: JobStreams, { type, words, doubles }: Message, data: Uint8Array): Uint8Array | undefined {
    const reply = this.#reply;
    const fd = words[FD]!;
    const isStream = fd >= 0 && fd <= 2;
    reply.type = isStream ? OK : EBADF;
    if (!isStream) return undefined;
    switch (type) {
      case VFS_READ: {
        if (fd !== 0) break;
        const bytes = streams.read(Math.min(MAX_RIDING_BYTES, doubles[LENGTH]!));
        reply.type = bytes.length;
        return bytes;
      }
      case VFS_WRITE:
        if (fd === 0) break;
        streams.write(fd === 1 ? 0 : 1, data);
        reply.type = data.length;
        return undefined;
      case VFS_CLOSE:
        return undefined;
      case VFS_FDSTAT:
        reply.words[FDSTAT_KIND] = FILE_PIPE;
        reply.words[FDSTAT_RIGHTS] = RIGHTS_DEVICE;
        return undefined;
      case VFS_FSTAT:
        reply.words[STAT_KIND_MODE] = FILE_PIPE << 16;
        return undefined;
      case VFS_LSEEK:
        reply.type = ESPIPE;
        return undefined;
      case VFS_PRESTAT:
        break;
      default:
        reply.type = ENOSYS;
        return undefined;
    }
    reply.type = EBADF;
    return undefined;
  }
}
