/**
 * Divides a disk among the owners of its files. All of it but a reserve goes to whoever comes first. Of the reserve, each
 * owner may take half of what the others have left, so the one who is stopped is the one who grew, and not the largest.
 * What an owner has taken past that half before the brake acted does not count against the others.
 */
import { diskReserveOf } from '@drvs/contracts';

/** An owner who has grown into the reserve. */
export interface Share {
  owner: number;
  usedBytes: number;
  takenBytes: number;
}

export class DiskShares {
  #used: Map<number, number> | undefined;
  /** By owner, the bytes of the reserve, the most first. */
  #taken = new Map<number, number>();
  #capacityBytes = 0;
  #freeBytes = 0;

  /** @param former `shares` of the previous primary */
  constructor(private readonly former: readonly Share[] = []) {}

  get shares(): Share[] {
    return [...this.#taken].map(([owner, takenBytes]) => ({
      owner,
      usedBytes: this.usedBy(owner),
      takenBytes,
    }));
  }

  get reserveBytes(): number {
    return diskReserveOf(this.#capacityBytes);
  }

  /** What owners have taken past their halves. */
  get excessBytes(): number {
    return Math.max(0, this.#reserveLeft() - this.#freeBytes);
  }

  get owners(): number[] {
    return [...(this.#used?.keys() ?? [])];
  }

  usedBy(owner: number): number {
    return this.#used?.get(owner) ?? 0;
  }

  /** What the owner may still add. Negative past their share. */
  roomOf(owner: number): number {
    const openBytes = Math.max(0, this.#freeBytes - this.reserveBytes);
    return Math.floor(openBytes + this.#reserveLeft(owner) / 2 - (this.#taken.get(owner) ?? 0));
  }

  hasTaken(owner: number): boolean {
    return this.#taken.has(owner);
  }

  /** Counts bytes that the next measurement will find. */
  add(owner: number, bytes: number): void {
    this.update(new Map(this.#used).set(owner, this.usedBy(owner) + bytes), this.#capacityBytes);
  }

  /** @param used the bytes of each owner */
  update(used: ReadonlyMap<number, number>, capacityBytes: number): void {
    this.#capacityBytes = capacityBytes;
    this.#freeBytes = capacityBytes - sumOf(used.values());
    if (this.#used === undefined) this.#begin(used);
    const grown = [...used]
      .map(([owner, bytes]) => ({ owner, bytes: (this.#taken.get(owner) ?? 0) + bytes - this.usedBy(owner) }))
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes);
    // Only the growth that lies in the reserve counts.
    const part = Math.min(1, (this.reserveBytes - this.#freeBytes) / sumOf(grown.map(({ bytes }) => bytes)));
    this.#taken = new Map(part > 0 ? grown.map(({ owner, bytes }) => [owner, Math.ceil(bytes * part)]) : []);
    this.#used = new Map(used);
  }

  /** Files that were there before are nobody's growth. Only a disk that is already full is put down to its largest owner. */
  #begin(used: ReadonlyMap<number, number>): void {
    this.#used = new Map(used);
    for (const { owner, usedBytes, takenBytes } of this.former) {
      this.#used.set(owner, usedBytes);
      this.#taken.set(owner, takenBytes);
    }
    const [largest] = [...used].sort(([, a], [, b]) => b - a);
    if (largest && this.former.length === 0 && this.#freeBytes <= 0) this.#used.delete(largest[0]);
  }

  #reserveLeft(except?: number): number {
    let left = Math.min(this.reserveBytes, this.#freeBytes + sumOf(this.#taken.values()));
    for (const [owner, bytes] of this.#taken)
      if (owner !== except && left > 0) left -= Math.min(bytes, left / 2);
    return left;
  }
}

const sumOf = (values: Iterable<number>): number => [...values].reduce((sum, value) => sum + value, 0);
