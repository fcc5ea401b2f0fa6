// SHA-256 (FIPS 180-4) of bytes that come piece by piece.
const BLOCK: i32 = 64;
/** The first 32 bits of the fractional parts of the cube roots of the first 64 primes. */
const K: StaticArray<u32> = new StaticArray<u32>(64);
/** Those of the square roots of the first eight. */
const START: StaticArray<u32> = new StaticArray<u32>(8);
const W: StaticArray<u32> = new StaticArray<u32>(64);

function fraction(root: f64): u32 {
  return <u32>((root - Math.floor(root)) * 4294967296);
}

function isPrime(n: i32): bool {
  for (let i = 2; i * i <= n; i++) if (n % i == 0) return false;
  return true;
}

for (let n = 2, found = 0; found < 64; n++) {
  if (!isPrime(n)) continue;
  K[found] = fraction(Math.cbrt(<f64>n));
  if (found < 8) START[found] = fraction(Math.sqrt(<f64>n));
  found++;
}

export class Sha256 {
  private state: StaticArray<u32> = START.slice<StaticArray<u32>>();
  private rest: StaticArray<u8> = new StaticArray<u8>(BLOCK);
  private filled: i32 = 0;
  private bytes: u64 = 0;

  add(pointer: usize, length: i32): void {
    this.bytes += length;
    const end = pointer + length;
    while (pointer < end) {
      if (this.filled == 0 && end - pointer >= <usize>BLOCK) {
        this.block(pointer);
        pointer += BLOCK;
        continue;
      }
      const count = min<i32>(BLOCK - this.filled, <i32>(end - pointer));
      memory.copy(changetype<usize>(this.rest) + this.filled, pointer, count);
      pointer += count;
      this.filled += count;
      if (this.filled < BLOCK) return;
      this.block(changetype<usize>(this.rest));
      this.filled = 0;
    }
  }

  /** The digest in hexadecimal; nothing can be added after it. */
  end(): string {
    const bits = this.bytes * 8;
    const padding = new StaticArray<u8>((this.filled < 56 ? 56 : 120) - this.filled + 8);
    padding[0] = 0x80;
    store<u64>(changetype<usize>(padding) + padding.length - 8, bswap(bits));
    this.add(changetype<usize>(padding), padding.length);
    let text = "";
    for (let i = 0; i < 8; i++) text += this.state[i].toString(16).padStart(8, "0");
    return text;
  }

  private block(at: usize): void {
    for (let i = 0; i < 16; i++) unchecked((W[i] = bswap(load<u32>(at + i * 4))));
    for (let i = 16; i < 64; i++) {
      const x = unchecked(W[i - 15]);
      const y = unchecked(W[i - 2]);
      const s0 = rotr(x, 7) ^ rotr(x, 18) ^ (x >> 3);
      const s1 = rotr(y, 17) ^ rotr(y, 19) ^ (y >> 10);
      unchecked((W[i] = W[i - 16] + s0 + W[i - 7] + s1));
    }
    const state = this.state;
    let a = unchecked(state[0]);
    let b = unchecked(state[1]);
    let c = unchecked(state[2]);
    let d = unchecked(state[3]);
    let e = unchecked(state[4]);
    let f = unchecked(state[5]);
    let g = unchecked(state[6]);
    let h = unchecked(state[7]);
    for (let i = 0; i < 64; i++) {
      const first = h + (rotr(e, 6) ^ rotr(e, 11) ^ rotr(e, 25)) + ((e & f) ^ (~e & g)) + unchecked(K[i] + W[i]);
      const second = (rotr(a, 2) ^ rotr(a, 13) ^ rotr(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
      h = g;
      g = f;
      f = e;
      e = d + first;
      d = c;
      c = b;
      b = a;
      a = first + second;
    }
    unchecked((state[0] += a));
    unchecked((state[1] += b));
    unchecked((state[2] += c));
    unchecked((state[3] += d));
    unchecked((state[4] += e));
    unchecked((state[5] += f));
    unchecked((state[6] += g));
    unchecked((state[7] += h));
  }
}
