import { dirname } from 'node:path';
import type { HostFiles } from '../host-files.js';

type Change = { at: number; bytes: Uint8Array } | { size: number };
type Renaming = { from: string | null; to: string | null; file: FileOfHost };

/** A disk writes such pieces whole. */
const SECTOR_BYTES = 512;

class FileOfHost {
  bytes = new Uint8Array(0);
  durable = new Uint8Array(0);
  /** Since the last sync. */
  changes: Change[] = [];

  change(change: Change): void {
    this.bytes = changed(this.bytes, change);
    this.changes.push(change);
  }
}

function changed(bytes: Uint8Array, change: Change): Uint8Array<ArrayBuffer> {
  const size = 'size' in change ? change.size : Math.max(bytes.length, change.at + change.bytes.length);
  const result = new Uint8Array(size);
  result.set(bytes.subarray(0, size));
  if ('at' in change) result.set(change.bytes, change.at);
  return result;
}

const failure = (code: string) => Object.assign(new Error(code), { code });

/** The files of a machine whose power can fail at any of their changes, in memory. */
export class FailingHost implements HostFiles {
  #names = new Map<string, FileOfHost>();
  #durableNames = new Map<string, FileOfHost>();
  #renamings: Renaming[] = [];
  #open = new Map<number, FileOfHost>();
  #next = 3;
  /** Changes and syncs so far. */
  steps = 0;
  /** The power fails instead of this step. */
  failsAt = Number.POSITIVE_INFINITY;
  /** Bytes that all files may have. */
  capacity = Number.POSITIVE_INFINITY;

  get hasFailed(): boolean {
    return this.steps >= this.failsAt;
  }

  /** Power is back. Of what was not synced there is what `isKept` says: of names the first ones, of bytes any. */
  restart(isKept: (what: 'name' | 'bytes') => boolean): void {
    const isCut = new Set<string>();
    for (const { from, to, file } of this.#renamings) {
      const folder = dirname((to ?? from)!);
      if (isCut.has(folder) || !isKept('name')) isCut.add(folder);
      else rename(this.#durableNames, from, to, file);
    }
    for (const file of new Set(this.#durableNames.values())) {
      for (const change of file.changes) {
        if ('size' in change) {
          if (isKept('bytes')) file.durable = changed(file.durable, change);
          continue;
        }
        for (let from = 0; from < change.bytes.length;) {
          const at = change.at + from;
          const to = Math.min(change.bytes.length, from + SECTOR_BYTES - (at % SECTOR_BYTES));
          if (isKept('bytes'))
            file.durable = changed(file.durable, { at, bytes: change.bytes.subarray(from, to) });
          from = to;
        }
      }
      file.changes = [];
      file.bytes = file.durable;
    }
    this.#names = new Map(this.#durableNames);
    this.#renamings = [];
    this.#open.clear();
    this.failsAt = Number.POSITIVE_INFINITY;
  }

  #step(): void {
    if (this.hasFailed) throw failure('EIO');
    this.steps++;
  }

  #file(file: number): FileOfHost {
    if (this.hasFailed) throw failure('EIO');
    const found = this.#open.get(file);
    if (!found) throw failure('EBADF');
    return found;
  }

  #rename(from: string | null, to: string | null, file: FileOfHost): void {
    this.#step();
    rename(this.#names, from, to, file);
    this.#renamings.push({ from, to, file });
  }

  open(path: string, makes: boolean): number {
    let file = this.#names.get(path);
    if (!file && !makes) throw failure('ENOENT');
    if (!file) {
      file = new FileOfHost();
      this.#rename(null, path, file);
    } else if (makes) {
      this.#step();
      file.change({ size: 0 });
    }
    this.#open.set(this.#next, file);
    return this.#next++;
  }

  close(file: number): void {
    this.#open.delete(file);
  }

  size(file: number): number {
    return this.#file(file).bytes.length;
  }

  read(file: number, target: Uint8Array, offset: number, length: number, position: number): number {
    const found = this.#file(file).bytes.subarray(position, position + length);
    target.set(found, offset);
    return found.length;
  }

  write(file: number, parts: readonly Uint8Array[], position: number): number {
    const bytes = new Uint8Array(Buffer.concat(parts));
    const found = this.#file(file);
    const used = [...this.#names.values()].reduce((sum, each) => sum + each.bytes.length, 0);
    const grows = Math.max(0, position + bytes.length - found.bytes.length);
    if (used + grows > this.capacity) throw failure('ENOSPC');
    this.#step();
    found.change({ at: position, bytes });
    return bytes.length;
  }

  resize(file: number, size: number): void {
    const found = this.#file(file);
    this.#step();
    found.change({ size });
  }

  sync(file: number): void {
    const found = this.#file(file);
    this.#step();
    found.durable = found.bytes;
    found.changes = [];
  }

  syncFolder(path: string): void {
    this.#step();
    const isIn = ({ from, to }: Renaming) => dirname((to ?? from)!) === path;
    for (const { from, to, file } of this.#renamings.filter(isIn)) rename(this.#durableNames, from, to, file);
    this.#renamings = this.#renamings.filter((each) => !isIn(each));
  }

  async syncLater(path: string): Promise<void> {
    if (!this.#names.has(path)) return this.syncFolder(path);
    const file = this.open(path, false);
    this.sync(file);
    this.close(file);
  }

  sizeOf(path: string): number {
    return this.#names.get(path)?.bytes.length ?? -1;
  }

  remove(path: string): void {
    const file = this.#names.get(path);
    if (file) this.#rename(path, null, file);
  }

  rename(from: string, to: string): void {
    this.#rename(from, to, this.#names.get(from)!);
  }

  /** Folders are there when they are needed. */
  makeFolder(): void {}

  list(path: string): string[] {
    const below = [...this.#names.keys()].filter((name) => name.startsWith(`${path}/`));
    return [...new Set(below.map((name) => name.slice(path.length + 1).split('/', 1)[0]!))];
  }

  free(): number {
    return Number.POSITIVE_INFINITY;
  }
}

function rename(
  names: Map<string, FileOfHost>,
  from: string | null,
  to: string | null,
  file: FileOfHost,
): void {
  if (from !== null) names.delete(from);
  if (to !== null) names.set(to, file);
}
