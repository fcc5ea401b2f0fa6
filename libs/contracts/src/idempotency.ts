/** The API refuses the key of a change without a stored response for this long, and then makes the change again. */
export const IDEMPOTENCY_KEY_HELD_MS = 120_000;
