const SKEW_BYTES = 240;

/**
 * A large buffer into which guests' memory is copied. The C library would begin it 16 bytes into a page, and programs like to
 * begin theirs at a page: AMD's Zen 3 copies twenty times slower to a place that is 1 to 31 bytes further into its page.
 */
export const copyTarget = (bytes: number): Uint8Array =>
  new Uint8Array(SKEW_BYTES + bytes).subarray(SKEW_BYTES);
