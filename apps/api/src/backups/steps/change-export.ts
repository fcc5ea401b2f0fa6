/** Reads the queue and the changed files of a `linux` DRVM. After an interruption, it continues on the primary of that time. */
import { randomUUID } from 'node:crypto';
import { type ArchivePiece, type ExportPosition, MAX_OPEN_LINKS, msg } from '@drvs/contracts';
import type { PreviousFiles } from '../repository/incremental/previous-files.js';
import type { Change, ChangeSource } from '../repository/incremental/write-changes.js';
import { isLastPiece } from '../repository/tar.js';
import {
  CALL_TIMEOUT_MS,
  ExportReader,
  endExport,
  type Primary,
  passWarnings,
  type Warn,
} from './drvm-archive.js';

const NO_BYTES = new Uint8Array(0);

/** Waits until `begin` succeeds on the DRVM's primary. @throws when the backup cannot continue after `error` */
export type Reconnect = (error: unknown, begin: (primary: Primary) => Promise<void>) => Promise<void>;

export class ChangeExport implements ChangeSource, AsyncDisposable {
  estimatedBytes = 0;
  readBytes = 0;
  #reader!: ExportReader;
  #position: ExportPosition = {};
  #written: ReadonlySet<string> | undefined;
  /** By inode, the files whose other names are still to come. A new primary does not know them. */
  readonly #firstNames = new Map<string, { path: string; namesLeft: number }>();

  /**
   * @param newOutage is called once for each series of failures without progress
   * @param findWritten gives the inode numbers of the files that are open for writing on any node, or undefined if that is unknown
   */
  constructor(
    private readonly newOutage: () => Reconnect,
    private readonly findWritten: () => Promise<ReadonlySet<string> | undefined>,
    private readonly onWarning: Warn,
  ) {}

  async begin(primary: Primary): Promise<void> {
    const { agent, drvmId, signal } = primary;
    this.#reader = new ExportReader(primary, randomUUID());
    const { result } = await agent.callContainer(
      drvmId,
      'archive.beginExport',
      { session: this.#reader.session, changesFrom: this.#position, takesSparse: true },
      { signal, timeoutMs: CALL_TIMEOUT_MS },
    );
    this.estimatedBytes = result.bytes;
    // After the export has begun, and before it reads: a later write gives its file a later time.
    this.#written = await this.findWritten();
  }

  async *queue(): AsyncGenerator<{ page: string; jobs: number }> {
    for (let next: number | undefined = 0; next !== undefined;) {
      const after: number = next;
      const { result, body } = await this.#resuming(({ primary: { agent, drvmId, signal } }) =>
        agent.callContainer(drvmId, 'job.export', { after }, { signal, timeoutMs: CALL_TIMEOUT_MS }),
      );
      if (result.lost.length > 0)
        this.onWarning(msg`jobs whose scripts are lost were left out: ${result.lost.join(', ')}`, true);
      yield { page: Buffer.from(body).toString(), jobs: result.jobs };
      next = result.next;
    }
  }

  async *changes(previous: PreviousFiles): AsyncGenerator<Change> {
    await previous.nextPage();
    for (;;) {
      const { result, body } = await this.#resuming((reader) => reader.next(() => previous.page));
      passWarnings(result, this.onWarning);
      this.readBytes += body.length;
      let at = 0;
      for (const piece of result.pieces) {
        const change = this.#accept({
          ...piece,
          stamp: this.#trustedStampOf(piece),
          bytes: body.subarray(at, at + piece.length),
        });
        at += piece.length;
        if (change) yield change;
      }
      if (result.needsKnown) await previous.nextPage();
      else if (result.pieces.length === 0) return;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#reader) await endExport(this.#reader);
  }

  async #resuming<T>(call: (reader: ExportReader) => Promise<T>): Promise<T> {
    for (let reconnect: Reconnect | undefined; ;) {
      try {
        return await call(this.#reader);
      } catch (error) {
        reconnect ??= this.newOutage();
        await reconnect(error, (primary) => this.begin(primary));
      }
    }
  }

  /** A file gets a new stamp only if nobody can have been writing to it. A primary of 0.5 does not say which file it is. */
  #trustedStampOf({ stamp, inodeNumber, isUnchanged }: ArchivePiece): string | undefined {
    const isSettled = inodeNumber !== undefined && this.#written?.has(inodeNumber) === false;
    return isUnchanged || isSettled ? stamp : undefined;
  }

  /** Advances the position, and turns a copy of a file from before an interruption into a hard link. */
  #accept(change: Change): Change | undefined {
    const { entry, offset, bytes, stamp, mapHash, inode } = change;
    const first = inode && this.#firstNames.get(inode.key);
    if (!change.isUnchanged && !isLastPiece(change)) {
      this.#position.partial =
        stamp === undefined ? undefined : { stamp, mapHash, offset: offset + bytes.length };
      return first ? undefined : change;
    }
    this.#position = { after: { path: entry.path, isDirectory: entry.kind === 'directory' } };
    if (first) {
      if (--first.namesLeft === 0) this.#firstNames.delete(inode.key);
      return {
        entry: { ...entry, kind: 'link', target: first.path, size: 0, sparseSize: undefined },
        offset: 0,
        bytes: NO_BYTES,
        inode,
      };
    }
    if (inode && entry.kind === 'file' && this.#firstNames.size < MAX_OPEN_LINKS)
      this.#firstNames.set(inode.key, { path: entry.path, namesLeft: inode.names - 1 });
    return change;
  }
}
