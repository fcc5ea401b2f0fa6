import type { Lease } from '../../gen/client.js';

/** How many seconds before the end of a lease its warnings are sent, largest first. */
export const WARNINGS_S = [7 * 86_400, 86_400, 3_600, 300] as const;

/** The last of the marks that lie behind so short a time: whoever sets such a lease knows it, and is not warned of it. */
export function marksBehind(leftSeconds: number): number | null {
  return WARNINGS_S.filter((seconds) => leftSeconds <= seconds).at(-1) ?? null;
}

/** When the DRVM of a lease that ended at this time is due to be deleted. */
export function deletionTimeOf(
  endedAt: Date,
  { keepSeconds, sparedUntil }: Pick<Lease, 'keepSeconds' | 'sparedUntil'>,
): Date {
  return new Date(Math.max(endedAt.getTime() + keepSeconds * 1000, sparedUntil?.getTime() ?? 0));
}
