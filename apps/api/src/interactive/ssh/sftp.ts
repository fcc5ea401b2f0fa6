/** Serves the requests of an SFTP channel in order. A write is acknowledged when the DRVM has it. */

import { setTimeout as delay } from 'node:timers/promises';
import { type ErrorCode, FileStat } from '@drvs/contracts';
import { SerialQueue } from '@drvs/drvmm-core/async';
import ssh2, { type Attributes, type SFTPWrapper } from 'ssh2';
import { toClientError } from '../streams/client-error.js';
import { DrvmLink } from '../streams/drvm-link.js';
import { SftpFiles, sftpAttributes, sftpPath } from './sftp-files.js';

const { STATUS_CODE } = ssh2.utils.sftp;
const STATUS_OF: Partial<Record<ErrorCode, number>> = {
  NotFound: STATUS_CODE.NO_SUCH_FILE,
  NotAllowed: STATUS_CODE.PERMISSION_DENIED,
};
const MAX_READ_BYTES = 255 * 1024;
const MAX_BATCH_BYTES = 1_048_576;
/** Of requests that wait. Past it, the client's window stays closed. */
const MAX_QUEUED_BYTES = 4 * 1_048_576;
const MAX_QUEUED_REQUESTS = 100_000;
const MAX_UNSENT_RESPONSES = 32;
const STALL_POLL_MS = 5;

/** ssh2 gives an SFTP server no flow control in either direction, so these parts of its channel are used directly. */
interface ChannelInternals {
  push(data: Buffer | null): unknown;
  incoming: { window: number };
  outgoing: { id: number; state: string; window: number };
  _buffer: unknown[];
  _protocol: {
    channelWindowAdjust(id: number, bytes: number): void;
    channelExtData(id: number, data: Buffer, type: 1): void;
  };
}

interface WriteBatch {
  handle: Buffer;
  offset: number;
  bytes: number;
  ids: number[];
  pieces: Buffer[];
}

class SftpQueue {
  readonly #turns = new SerialQueue();
  readonly #channel: ChannelInternals;
  #files: SftpFiles | undefined;
  /** The last request, if it is a write that has not begun. */
  #batch: WriteBatch | undefined;
  #requests = 0;
  #said = '';
  /** Bytes of the client's window: received since the last request, held by waiting requests, and not given back yet. */
  readonly #window = { received: 0, queued: 0, owed: 0 };

  constructor(
    private readonly sftp: SFTPWrapper,
    private readonly link: Promise<DrvmLink>,
    private readonly drained: () => Promise<void>,
  ) {
    this.#channel = sftp as unknown as ChannelInternals;
    const push = this.#channel.push.bind(sftp);
    this.#channel.push = (data) => {
      this.#window.received += data?.length ?? 0;
      this.#window.owed += data?.length ?? 0;
      push(data);
      this.#openWindow();
      return false;
    };
    sftp.on('error', () => sftp.end());
    sftp.on('end', () => void this.#turns.run(async () => sftp.end()));
  }

  /** `work` sends the response. */
  respond(ids: readonly number[], work: (files: SftpFiles) => unknown): void {
    this.#batch = undefined;
    if (++this.#requests > MAX_QUEUED_REQUESTS) return void this.sftp.end();
    const bytes = this.#window.received;
    this.#window.received = 0;
    this.#window.queued += bytes;
    void this.#turns.run(async () => {
      try {
        await work(await this.#ready());
      } catch (error) {
        const { code, message, details } = toClientError(error);
        const status =
          details?.reason === 'outside-home'
            ? STATUS_CODE.PERMISSION_DENIED
            : (STATUS_OF[code] ?? STATUS_CODE.FAILURE);
        if (this.#batch?.ids === ids) this.#batch = undefined;
        // OpenSSH's clients show a channel's standard error, and not the text of a status.
        if (
          this.#files === undefined ||
          status === STATUS_CODE.PERMISSION_DENIED ||
          code === 'InsufficientResources'
        )
          this.#say(message);
        for (const id of ids) this.sftp.status(id, status, message);
      }
      this.#requests--;
      this.#window.queued -= bytes;
      this.#openWindow();
    });
  }

  confirm(ids: readonly number[], work: (files: SftpFiles) => unknown): void {
    this.respond(ids, async (files) => {
      await work(files);
      for (const id of ids) this.sftp.status(id, STATUS_CODE.OK);
    });
  }

  /** Adjacent writes that wait together become one call. */
  write(id: number, handle: Buffer, offset: number, data: Buffer): void {
    const last = this.#batch;
    const isNext =
      last?.handle.equals(handle) &&
      last.offset + last.bytes === offset &&
      last.bytes + data.length <= MAX_BATCH_BYTES &&
      last.ids.length < 1_024;
    const batch: WriteBatch = last && isNext ? last : { handle, offset, bytes: 0, ids: [], pieces: [] };
    batch.ids.push(id);
    batch.pieces.push(data);
    batch.bytes += data.length;
    if (isNext) return;
    this.confirm(batch.ids, (files) => {
      if (this.#batch === batch) this.#batch = undefined;
      return files.write(handle, offset, Buffer.concat(batch.pieces));
    });
    this.#batch = batch;
  }

  async #ready(): Promise<SftpFiles> {
    const link = await this.link;
    const channel = this.#channel;
    while (channel._buffer.length > MAX_UNSENT_RESPONSES && channel.outgoing.state === 'open')
      await delay(STALL_POLL_MS, undefined, { signal: link.signal });
    await this.drained();
    link.noteActivity();
    if (this.#files === undefined) await link.wake();
    this.#files ??= new SftpFiles(link);
    return this.#files;
  }

  #say(message: string): void {
    const { outgoing, _protocol } = this.#channel;
    const line = Buffer.from(`drvs: ${message.slice(0, 1_000)}\n`);
    if (message === this.#said || outgoing.state !== 'open' || outgoing.window <= line.length) return;
    this.#said = message;
    outgoing.window -= line.length;
    _protocol.channelExtData(outgoing.id, line, 1);
  }

  #openWindow(): void {
    const { incoming, outgoing, _protocol } = this.#channel;
    const { owed, queued } = this.#window;
    if (owed < MAX_BATCH_BYTES / 2 || queued > MAX_QUEUED_BYTES || outgoing.state !== 'open') return;
    this.#window.owed = 0;
    incoming.window += owed;
    _protocol.channelWindowAdjust(outgoing.id, owed);
  }
}

/** @param drained resolves when the connection takes more */
export function serveSftp(sftp: SFTPWrapper, link: Promise<DrvmLink>, drained: () => Promise<void>): void {
  const queue = new SftpQueue(sftp, link, drained);
  const name = (id: number, filename: string): void =>
    sftp.name(id, [{ filename, longname: filename, attrs: {} as Attributes }]);
  const stat = (id: number, find: (files: SftpFiles) => Promise<FileStat>): void =>
    queue.respond([id], async (files) => sftp.attrs(id, sftpAttributes(await find(files))));
  sftp.on('OPEN', (id, path, flags, attributes) =>
    queue.respond([id], async (files) =>
      sftp.handle(id, await files.open(sftpPath(path), flags, attributes)),
    ),
  );
  sftp.on('OPENDIR', (id, path) =>
    queue.respond([id], async (files) => sftp.handle(id, await files.openDirectory(sftpPath(path)))),
  );
  sftp.on('READ', (id, handle, offset, length) =>
    queue.respond([id], async (files) => {
      const bytes = await files.read(handle, offset, Math.min(length, MAX_READ_BYTES));
      if (bytes.length === 0) sftp.status(id, STATUS_CODE.EOF);
      else sftp.data(id, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    }),
  );
  sftp.on('READDIR', (id, handle) =>
    queue.respond([id], (files) => {
      const entries = files.readDirectory(handle);
      if (entries.length === 0) sftp.status(id, STATUS_CODE.EOF);
      else sftp.name(id, entries);
    }),
  );
  sftp.on('READLINK', (id, path) =>
    queue.respond([id], async (files) => {
      const { target } = await files.stat(sftpPath(path), true);
      if (target === undefined) sftp.status(id, STATUS_CODE.FAILURE, 'not a link');
      else name(id, target);
    }),
  );
  sftp.on('WRITE', (id, handle, offset, data) => queue.write(id, handle, offset, data));
  sftp.on('REALPATH', (id, path) => queue.respond([id], () => name(id, sftpPath(path))));
  sftp.on('STAT', (id, path) => stat(id, (files) => files.stat(sftpPath(path))));
  sftp.on('LSTAT', (id, path) => stat(id, (files) => files.stat(sftpPath(path), true)));
  sftp.on('FSTAT', (id, handle) => stat(id, (files) => files.stat(files.pathOf(handle))));
  sftp.on('CLOSE', (id, handle) => queue.confirm([id], (files) => files.close(handle)));
  sftp.on('SETSTAT', (id, path, change) =>
    queue.confirm([id], (files) => files.setAttributes(sftpPath(path), change)),
  );
  sftp.on('FSETSTAT', (id, handle, change) =>
    queue.confirm([id], (files) => files.setAttributes(files.pathOf(handle), change)),
  );
  sftp.on('MKDIR', (id, path, attributes) =>
    queue.confirm([id], (files) => files.makeDirectory(sftpPath(path), attributes)),
  );
  sftp.on('REMOVE', (id, path) => queue.confirm([id], (files) => files.remove(sftpPath(path), false)));
  sftp.on('RMDIR', (id, path) => queue.confirm([id], (files) => files.remove(sftpPath(path), true)));
  sftp.on('RENAME', (id, from, to) =>
    queue.confirm([id], (files) => files.rename(sftpPath(from), sftpPath(to))),
  );
  sftp.on('SYMLINK', (id, path, target) =>
    queue.confirm([id], (files) => files.symlink(sftpPath(path), target)),
  );
  sftp.on('EXTENDED', (id: number) => queue.respond([id], () => sftp.status(id, STATUS_CODE.OP_UNSUPPORTED)));
}
