// Huffman codes for writing.
import { Output } from "dvos/output";

/** Lowest bit first. */
export class BitWriter {
  private pending: u64 = 0;
  private count: i32 = 0;

  constructor(readonly output: Output) {}

  /** Up to 32 bits. */
  put(value: u32, bits: i32): void {
    this.pending |= <u64>value << this.count;
    for (this.count += bits; this.count >= 8; this.count -= 8) {
      this.output.byte(<i32>this.pending);
      this.pending >>= 8;
    }
  }

  align(): void {
    this.put(0, -this.count & 7);
  }
}

/** Symbols are counted, then the canonical code is built, then they are written. */
export class Encoder {
  counts: StaticArray<i32>;
  lengths: StaticArray<i32>;
  /** Reversed, as they are written. */
  private codes: StaticArray<i32>;

  constructor(symbols: i32) {
    this.counts = new StaticArray<i32>(symbols);
    this.lengths = new StaticArray<i32>(symbols);
    this.codes = new StaticArray<i32>(symbols);
  }

  /** @returns the bits that all counted symbols take */
  build(bitsMost: i32): i32 {
    // Rare symbols are taken for more frequent ones until the tree is flat enough.
    let floor = 1;
    while (this.growTree(floor) > bitsMost) floor <<= 1;
    let total = 0;
    for (let bits = 1, code = 0; bits <= bitsMost; bits++, code <<= 1) {
      for (let symbol = 0; symbol < this.lengths.length; symbol++) {
        if (this.lengths[symbol] != bits) continue;
        for (let bit = 0; bit < bits; bit++) this.codes[symbol] = (this.codes[symbol] << 1) | ((code >> bit) & 1);
        code++;
        total += bits * this.counts[symbol];
      }
    }
    return total;
  }

  write(writer: BitWriter, symbol: i32): void {
    writer.put(this.codes[symbol], this.lengths[symbol]);
  }

  /** Sets the lengths. Symbols 0 and 1 always get one, since a complete code needs two. @returns the longest */
  private growTree(floor: i32): i32 {
    const symbols = this.counts.length;
    const parents = new StaticArray<i32>(2 * symbols);
    // Roots as weight and node in one number, the lightest last.
    const roots: i64[] = [];
    for (let symbol = 0; symbol < symbols; symbol++) {
      if (symbol < 2 || this.counts[symbol] > 0) insert(roots, max(floor, this.counts[symbol]), symbol);
    }
    for (let node = symbols; roots.length > 1; node++) {
      const one = roots.pop();
      const other = roots.pop();
      parents[<i32>one] = node;
      parents[<i32>other] = node;
      insert(roots, (one >> 32) + (other >> 32), node);
    }
    let longest = 0;
    for (let symbol = 0; symbol < symbols; symbol++) {
      let depth = 0;
      for (let node = parents[symbol]; node != 0; node = parents[node]) depth++;
      this.lengths[symbol] = depth;
      longest = max(longest, depth);
    }
    return longest;
  }
}

function insert(roots: i64[], weight: i64, node: i32): void {
  const root = (weight << 32) | node;
  let at = roots.length;
  for (; at > 0 && roots[at - 1] < root; at--) roots[at] = roots[at - 1];
  roots[at] = root;
}
