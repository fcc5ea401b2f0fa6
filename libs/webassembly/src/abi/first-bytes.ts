/** What is no longer than this is copied byte by byte: a view for `set` costs more. */
export const SHORT_BYTES = 64;

/** Views of a buffer's first bytes, where the short ones are made once: a new view costs as much as a whole short call. */
export class FirstBytes {
  readonly #short: readonly Uint8Array[];

  constructor(readonly buffer: Uint8Array) {
    this.#short = Array.from({ length: SHORT_BYTES + 1 }, (_, length) => buffer.subarray(0, length));
  }

  of(length: number): Uint8Array {
    return length <= SHORT_BYTES ? this.#short[length]! : this.buffer.subarray(0, length);
  }
}

/** Copies `count` bytes. Both ranges must be whole. */
export function copyBytes(
  from: Uint8Array,
  fromAt: number,
  to: Uint8Array,
  toAt: number,
  count: number,
): void {
  if (count > SHORT_BYTES) to.set(from.subarray(fromAt, fromAt + count), toAt);
  else for (let i = 0; i < count; i++) to[toAt + i] = from[fromAt + i]!;
}
