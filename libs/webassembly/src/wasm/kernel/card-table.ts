import { MAX_PAGES } from '../../loader/shared-memory.js';
import { CARD_BYTES, CARD_SHIFT } from '../../loader/write-marks.js';
import { BLOCK_BYTES } from './machine-state.js';

/** One page more: a range that ends with the largest memory marks the card behind it. */
const TABLE_PAGES = MAX_PAGES / CARD_BYTES + 1;
const CARDS_PER_BLOCK = BLOCK_BYTES / CARD_BYTES;
/** One native comparison passes over so many clean cards. */
const CLEAN_CARDS = Buffer.alloc(4096);

/** Where a process's memory was written. Its code marks the cards (`loader/write-marks.ts`), and so do its system calls. */
export class CardTable {
  readonly memory = new WebAssembly.Memory({ initial: TABLE_PAGES, maximum: TABLE_PAGES, shared: true });
  readonly #cards = Buffer.from(this.memory.buffer);

  mark(address: number, length: number): void {
    if (length <= 0) return;
    const last = (address + length - 1) >>> CARD_SHIFT;
    for (let card = address >>> CARD_SHIFT; card <= last; card++) this.#cards[card] = 1;
  }

  /** Reports the written blocks of a memory, some more than once, and clears their marks. No thread may run the process. */
  drain(memoryBytes: number, written: (block: number) => void): void {
    const cards = this.#cards;
    const count = memoryBytes / CARD_BYTES;
    for (let first = 0; first < count; first += CLEAN_CARDS.length) {
      const end = Math.min(count, first + CLEAN_CARDS.length);
      if (cards.compare(CLEAN_CARDS, 0, end - first, first, end) === 0) continue;
      for (let card = first; card < end; card++) {
        if (cards[card] === 0) continue;
        cards[card] = 0;
        written(Math.floor(card / CARDS_PER_BLOCK));
        // The write may have ended in the next card.
        if ((card + 1) % CARDS_PER_BLOCK === 0 && card + 1 < count) written((card + 1) / CARDS_PER_BLOCK);
      }
    }
  }
}

/** A guest's memory for system calls, which marks what they write. A part that is handed out counts as written. */
export class MarkingBytes extends Uint8Array {
  static readonly [Symbol.species] = Uint8Array;

  constructor(
    buffer: ArrayBuffer,
    private readonly cards: CardTable,
  ) {
    super(buffer);
  }

  override set(source: ArrayLike<number>, offset = 0): void {
    super.set(source, offset);
    this.cards.mark(offset, source.length);
  }

  override subarray(begin?: number, end?: number): Uint8Array<ArrayBuffer> {
    const part = super.subarray(begin, end);
    this.cards.mark(part.byteOffset, part.length);
    return part;
  }

  override fill(value: number, begin?: number, end?: number): this {
    this.subarray(begin, end).fill(value);
    return this;
  }
}

/** The same for numbers. */
export class MarkingView extends DataView<ArrayBuffer> {
  constructor(
    buffer: ArrayBuffer,
    readonly cards: CardTable,
  ) {
    super(buffer);
  }
}

type Setter = (this: DataView, address: number, value: unknown, isLittleEndian?: boolean) => void;
const WIDEST_NUMBER_BYTES = 8;

for (const name of Object.getOwnPropertyNames(DataView.prototype).filter((each) => each.startsWith('set'))) {
  const set = Reflect.get(DataView.prototype, name) as Setter;
  const marking: Setter = function (address, value, isLittleEndian) {
    set.call(this, address, value, isLittleEndian);
    (this as MarkingView).cards.mark(address, Math.min(WIDEST_NUMBER_BYTES, this.byteLength - address));
  };
  Reflect.set(MarkingView.prototype, name, marking);
}
