/** How many seconds before the end of a lease its warnings are sent, largest first. */
export const WARNINGS_S = [7 * 86_400, 86_400, 3_600, 300] as const;

/** The last of the marks that lie behind so short a time: whoever sets such a lease knows it, and is not warned of it. */
export function marksBehind(leftSeconds: number): number | null {
  return WARNINGS_S.filter((seconds) => leftSeconds <= seconds).at(-1) ?? null;
}
