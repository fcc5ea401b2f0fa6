export const BY = ['tenant', 'drvm', 'person', 'course', 'project', 'day'] as const;
export const FILTERS = ['tenant', 'person', 'course', 'project'] as const;
export const SPANS = ['month', 'lastMonth', 'week', 'year', 'dates'] as const;
export const DAY_MS = 86_400_000;

/** The first and the last day count whole, in UTC, as the API counts them. An end that is left out is the API's default. */
export function rangeOf(
  span: (typeof SPANS)[number],
  first: string | null,
  last: string | null,
): Record<string, string> {
  const now = new Date();
  const month = (ago: number): number => Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - ago);
  const today = Math.floor(now.getTime() / DAY_MS) * DAY_MS;
  const ends = {
    month: {},
    lastMonth: { from: month(1), to: month(0) },
    week: { from: today - 6 * DAY_MS },
    year: { from: today - 364 * DAY_MS },
    dates: { from: Date.parse(first ?? ''), to: Date.parse(last ?? '') + DAY_MS },
  }[span];
  return Object.fromEntries(
    Object.entries(ends).flatMap(([end, at]) =>
      Number.isNaN(at) ? [] : [[end, new Date(at).toISOString()]],
    ),
  );
}
