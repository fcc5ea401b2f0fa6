/**
 * A volume is a restic snapshot of one tar archive, which later backups share. The volumes that one backup has written are a
 * layer. A layer is in the order of the index, so a reader needs one open volume of each layer.
 */
import { randomBytes } from 'node:crypto';
import type { ArchiveBatch, ArchiveEntry } from '@drvs/contracts';
import type { Restic } from '../restic.js';
import { readSnapshot, SnapshotWriter, UnreadableSnapshot } from '../snapshot-streams.js';
import { ARCHIVE, type Volume } from '../stored-backup.js';
import { isLastPiece, type Piece, piecesOfTar, toTar } from '../tar.js';
import type { IndexEntry } from './backup-index.js';

export const VOLUME_TAG = 'volume:';
/** Each volume costs a start of restic, whose key derivation takes as long as storing 100 MiB. */
const MIN_VOLUME_BYTES = 1_024 * 1_048_576;
/** Volumes grow with the DRVM, because the manifest lists them and has to fit into one argument of restic. */
const VOLUMES_PER_TREE = 16;
const HEADER_BYTES = 1_536;
const ZEROS = Buffer.alloc(256 * 1_024);

export type Place = Pick<IndexEntry, 'volume' | 'member'>;

/** A volume's name is `LAYER.NUMBER`. */
export const layerOf = (name: string): string => name.slice(0, name.indexOf('.'));

/** About what an entry takes in a volume. */
export const storedBytesOf = ({ size }: { size: number }): number => HEADER_BYTES + size;

export const readVolume = (restic: Restic, { snapshot }: Volume): AsyncGenerator<Piece, void> =>
  readSnapshot(restic, snapshot, ARCHIVE, piecesOfTar);

export class LayerWriter implements AsyncDisposable {
  readonly #layer = randomBytes(6).toString('hex');
  readonly #volumes: {
    name: string;
    bytes: number;
    members: number;
    writer: SnapshotWriter<ArchiveBatch>;
  }[] = [];
  #bytes = 0;
  #unfinished: { entry: ArchiveEntry; offset: number } | undefined;

  /** @param treeBytes an estimate of all the DRVM's files */
  constructor(
    private readonly restic: Restic,
    private readonly tags: readonly string[],
    private readonly treeBytes: number,
  ) {}

  /** @returns where the piece's entry is stored */
  async write(piece: Piece): Promise<Place> {
    if (piece.offset === 0) await this.#begin(piece.entry);
    else if (piece.offset !== this.#unfinished?.offset || piece.entry.path !== this.#unfinished.entry.path)
      throw new Error(`a piece of /${piece.entry.path} is out of order`);
    await this.#append(piece);
    const { name, members } = this.#volumes.at(-1)!;
    return { volume: name, member: members - 1 };
  }

  async end(): Promise<Omit<Volume, 'usedBytes'>[]> {
    await this.#padUnfinished();
    return Promise.all(
      this.#volumes.map(async ({ name, bytes, writer }) => ({ name, bytes, snapshot: await writer.end() })),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { writer } of this.#volumes) await writer[Symbol.asyncDispose]();
  }

  async #begin(entry: ArchiveEntry): Promise<void> {
    await this.#padUnfinished();
    const limit = Math.max(MIN_VOLUME_BYTES, Math.max(this.treeBytes, this.#bytes) / VOLUMES_PER_TREE);
    let volume = this.#volumes.at(-1);
    if (volume === undefined || volume.bytes >= limit) {
      // One restic finishes while the next starts. Its result is awaited a volume later, or in `end`.
      await this.#volumes.at(-2)?.writer.end();
      void volume?.writer.end();
      const name = `${this.#layer}.${this.#volumes.length}`;
      const writer = new SnapshotWriter<ArchiveBatch>((batches) =>
        this.restic.store(ARCHIVE, [VOLUME_TAG + name, ...this.tags], toTar(batches)),
      );
      volume = { name, bytes: 0, members: 0, writer };
      this.#volumes.push(volume);
    }
    volume.members++;
    volume.bytes += storedBytesOf(entry);
    this.#bytes += storedBytesOf(entry);
  }

  #append(piece: Piece): Promise<void> {
    const { entry, offset, bytes } = piece;
    this.#unfinished = isLastPiece(piece) ? undefined : { entry, offset: offset + bytes.length };
    return this.#volumes
      .at(-1)!
      .writer.write({ pieces: [{ entry, offset, length: bytes.length }], body: bytes });
  }

  /** A file that changed while its export was interrupted has its size in the archive already. No index names this entry. */
  async #padUnfinished(): Promise<void> {
    while (this.#unfinished !== undefined) {
      const { entry, offset } = this.#unfinished;
      await this.#append({ entry, offset, bytes: ZEROS.subarray(0, entry.size - offset) });
    }
  }
}

interface Cursor {
  volume: Volume;
  pieces: AsyncGenerator<Piece, void>;
  member: number;
}

/** Reads the entries of a backup from its volumes. They must be requested in the order of its index. */
export class VolumeReader implements AsyncDisposable {
  /** By layer. */
  readonly #cursors = new Map<string, Cursor>();

  constructor(
    private readonly restic: Restic,
    private readonly volumes: readonly Volume[],
  ) {}

  /** @throws UnreadableSnapshot */
  async *read({ path, size, volume, member }: IndexEntry): AsyncGenerator<Piece> {
    const cursor = await this.#cursorIn(volume);
    for (;;) {
      const { value: piece } = await cursor.pieces.next();
      if (piece?.offset === 0) cursor.member++;
      if (piece && cursor.member < member) continue;
      if (!piece || piece.entry.path !== path || piece.entry.size !== size)
        throw new UnreadableSnapshot(
          cursor.volume.snapshot,
          new Error(`the volume ${volume} lacks /${path}`),
        );
      yield piece;
      if (isLastPiece(piece)) return;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { pieces } of this.#cursors.values()) await pieces.return();
  }

  async #cursorIn(name: string): Promise<Cursor> {
    const open = this.#cursors.get(layerOf(name));
    if (open?.volume.name === name) return open;
    await open?.pieces.return();
    const volume = this.volumes.find((each) => each.name === name);
    if (volume === undefined) throw new Error(`the manifest lacks the volume ${name}`);
    const cursor = { volume, pieces: readVolume(this.restic, volume), member: -1 };
    this.#cursors.set(layerOf(name), cursor);
    return cursor;
  }
}
