import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DrvsError, HomePlace } from '@drvs/contracts';
import { readJson, writeDurably } from '@drvs/drvmm-core/storage';
import { z } from 'zod';
import { hostFiles } from '../vfs/host-files.js';
import { type Copy, CopyInspector, compareCopies } from './copies.js';
import { moveToLostAndFound } from './lost-and-found.js';

const RECORD = 'home.json';
const PREPARED = 'prepared.json';
/** Marks a folder in which a copy is still arriving. */
const INCOMPLETE = 'incomplete';
/** Ends the name of what is being removed. */
const DOOMED = '.removed';
const FOLDER = /^home-(\d+)$/;
/** What a primary keeps: of the first one right in the data folder, of later ones in a folder with the primary's epoch. */
const PARTS = ['vfs', 'tty', 'processes.jsonl', 'image'];
/** The files that this container last had as the primary, now obsolete. */
const FORMER = 'former';

/** `folder`: the epoch by which its folder is named. It stays when a higher epoch names the same container again. */
const Known = HomePlace.extend({ folder: z.int().min(0) });
type Known = z.infer<typeof Known>;

const folderAfter = (before: Known, after: HomePlace): number =>
  after.index === before.index ? before.folder : after.epoch;

/**
 * Which container is the primary, as this one knows it, kept in `home.json` of its data folder. The highest epoch wins: over what
 * a spec says, and over what any other container says.
 *
 *     data/home.json            {index, epoch, folder}; none: what the spec says
 *     data/vfs, tty, …          what the first primary of the DRVM keeps
 *     data/home-<epoch>/        what a later primary keeps
 *     data/home-<epoch>/prepared.json   it is whole, and the former primary is to say whether it counts
 *     data/former/              the last complete copy here; it stays until a newer one is complete and verified
 */
export class PrimaryRecord {
  #place: Known;
  readonly #inspector = new CopyInspector();

  constructor(
    private readonly dataFolder: string,
    fromSpec: HomePlace,
    /** A copy may come here again (the DRVM has replicas): files that count no more are kept for it. */
    readonly keepsFormer = false,
  ) {
    const kept = read(join(dataFolder, RECORD));
    // Before its first move a primary has no record, but files.
    const before =
      kept ?? (existsSync(join(dataFolder, 'vfs')) ? { ...fromSpec, epoch: 0, folder: 0 } : null);
    if (before === null) this.#place = { ...fromSpec, folder: fromSpec.epoch };
    else if (before.epoch >= fromSpec.epoch) this.#place = before;
    else this.#place = { ...fromSpec, folder: folderAfter(before, fromSpec) };
  }

  get place(): HomePlace {
    const { index, epoch } = this.#place;
    return { index, epoch };
  }

  /** Where this container keeps its files while it is the primary. */
  get primaryFolder(): string {
    return this.folderOf(this.#place.folder);
  }

  /** Records a later primary, durably when this returns. @returns false when it is no news. */
  learn(place: HomePlace): boolean {
    if (place.epoch <= this.#place.epoch) return false;
    mkdirSync(this.dataFolder, { recursive: true, mode: 0o700 });
    const { index, epoch } = place;
    const known = { index, epoch, folder: folderAfter(this.#place, place) };
    writeDurably(join(this.dataFolder, RECORD), JSON.stringify(known));
    this.#place = known;
    return true;
  }

  /** Where the primary of this epoch keeps its files. */
  folderOf(epoch: number): string {
    return epoch === 0 ? this.dataFolder : join(this.dataFolder, `home-${epoch}`);
  }

  /** Says durably that all that the primary of this epoch needs is in its folder. */
  setPrepared(epoch: number, from: number): void {
    const prepared = { index: from, epoch, folder: epoch };
    writeDurably(join(this.folderOf(epoch), PREPARED), JSON.stringify(prepared));
  }

  /**
   * Removes what was begun and not finished.
   * @returns what is whole and undecided: the epoch under which this container would be the primary, and the container that decides it.
   */
  sweep(): { epoch: number; from: number } | null {
    let undecided: { epoch: number; from: number } | null = null;
    for (const name of existsSync(this.dataFolder) ? readdirSync(this.dataFolder) : []) {
      if (name.endsWith(DOOMED)) this.#remove(join(this.dataFolder, name));
      const epoch = Number(FOLDER.exec(name)?.[1] ?? -1);
      if (epoch <= this.#place.epoch) continue;
      const prepared = read(join(this.dataFolder, name, PREPARED));
      if (prepared !== null) undecided = { epoch, from: prepared.index };
      else this.drop(epoch);
    }
    return undecided;
  }

  /** The folders that may hold a complete copy of the files. */
  copies(): string[] {
    const folders = [
      this.primaryFolder,
      ...this.#epochs().map((epoch) => this.folderOf(epoch)),
      join(this.dataFolder, FORMER),
    ];
    return [...new Set(folders)].filter(isComplete);
  }

  inspect(folder: string): Copy | null {
    return isComplete(folder) ? this.#inspector.inspect(folder) : null;
  }

  /** The copy that was set aside, if there is one. */
  get former(): string | null {
    const former = join(this.dataFolder, FORMER);
    return existsSync(former) ? former : null;
  }

  /** This container is the primary, with one of `copies`, or with no files. */
  promote(place: HomePlace, source: string | null): void {
    let { folder } = this.#place;
    if (source === null || source === this.dataFolder) folder = 0;
    else if (source !== this.primaryFolder) {
      folder = place.epoch;
      if (source !== this.folderOf(folder)) {
        this.#doom(`home-${folder}`);
        renameSync(source, this.folderOf(folder));
      }
    }
    writeDurably(join(this.dataFolder, RECORD), JSON.stringify({ ...place, folder }));
    this.#place = { ...place, folder };
  }

  /** An operator has given the copies up, all but `kept`. They go where nothing removes them. */
  setAsideCopies(kept: string | null): void {
    const folders = this.copies().filter((folder) => folder !== kept);
    moveToLostAndFound(
      this.dataFolder,
      folders.flatMap((folder) =>
        folder === this.dataFolder ? PARTS.map((name) => join(folder, name)) : folder,
      ),
    );
  }

  /** What the primary of this epoch kept here is in use no more. Of it and `former`, the better copy stays. */
  drop(epoch: number): void {
    const folder = this.folderOf(epoch);
    if (isComplete(folder) && !this.#isWorseThanFormer(folder)) this.#setAside(epoch);
    else for (const name of epoch > 0 ? [`home-${epoch}`] : PARTS) this.#doom(name);
  }

  #isWorseThanFormer(folder: string): boolean {
    const former = this.inspect(join(this.dataFolder, FORMER));
    if (former === null) return false;
    const copy = this.inspect(folder);
    return copy === null || compareCopies(copy, former) < 0;
  }

  #setAside(epoch: number): void {
    const former = join(this.dataFolder, FORMER);
    this.#doom(FORMER);
    if (epoch > 0) renameSync(this.folderOf(epoch), former);
    else {
      mkdirSync(former, { mode: 0o700 });
      for (const name of PARTS) {
        const path = join(this.dataFolder, name);
        if (existsSync(path)) renameSync(path, join(former, name));
      }
    }
  }

  /** An empty folder for a copy that is to come here. It counts for nothing until it is `completed`. */
  begin(epoch: number): string {
    for (const each of this.#epochs()) this.drop(each);
    const folder = this.folderOf(epoch);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    writeDurably(join(folder, INCOMPLETE), '');
    return folder;
  }

  /** The copy is durable and has been opened. */
  completed(epoch: number): void {
    rmSync(join(this.folderOf(epoch), INCOMPLETE));
    for (const folder of [this.folderOf(epoch), this.dataFolder]) hostFiles.syncFolder(folder);
  }

  /** The copy in use has been verified, and needs nothing of the former one. */
  discardFormer(): void {
    this.#doom(FORMER);
  }

  #epochs(): number[] {
    const epochs = hostFiles
      .list(this.dataFolder)
      .map((name) => (PARTS.includes(name) ? 0 : Number(FOLDER.exec(name)?.[1] ?? -1)));
    return [...new Set(epochs)].filter((epoch) => epoch >= 0);
  }

  /** Gone at once by name, its bytes by and by. */
  #doom(name: string): void {
    const path = join(this.dataFolder, name);
    if (!existsSync(path)) return;
    const doomed = join(this.dataFolder, `${name}.${randomUUID()}${DOOMED}`);
    renameSync(path, doomed);
    this.#remove(doomed);
  }

  /** Thousands of files take a while, in which the links of this container must be served. */
  #remove(path: string): void {
    rm(path, { recursive: true, force: true }).catch((error: unknown) => {
      console.error(`${path} cannot be removed:`, error);
    });
  }

  /** The primary serves: drops what earlier ones kept here. */
  dropFormer(): void {
    for (const epoch of this.#epochs())
      if (epoch < this.#place.epoch && epoch !== this.#place.folder) this.drop(epoch);
    if (!this.keepsFormer) this.#doom(FORMER);
  }
}

const isComplete = (folder: string): boolean =>
  existsSync(join(folder, 'vfs')) && !existsSync(join(folder, INCOMPLETE));

/** A damaged record counts as none: the versions of the copies say which one is current. */
function read(path: string): Known | null {
  try {
    return readJson(path, Known);
  } catch (error) {
    if (!(error instanceof DrvsError)) throw error;
    console.error(error.message);
    return null;
  }
}
