/** For the `catch` of background work that is repeated or made up for later. */
export const logFailure =
  (what: string) =>
  (error: unknown): void =>
    console.error(`${what} failed: ${error instanceof Error ? error.message : String(error)}`);
