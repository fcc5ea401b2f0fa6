/** The time zone database for guests, from the copy that Node.js carries, so that a DRVM stores none. */

/** In seconds: from before the first standard time to the end of what 64 bits of nanoseconds hold. */
const FIRST = Date.UTC(1840, 0) / 1_000;
const LAST = Date.UTC(2263, 0) / 1_000;
/** No offset has been in force for less. */
const STEP = 6 * 86_400;
/** Each locale has the abbreviations of its own region only. */
const LOCALES = ['en-US', 'en-GB', 'en-IE', 'en-IN', 'en-CA', 'en-AU', 'en-ZA', 'ja'];

/** By canonical name, of which there are a few hundred. */
const tables = new Map<string, string>();

/** A line `START OFFSET ABBREVIATION` for each period, in seconds since 1970 and east of UTC; null for an unknown zone. */
export function zoneTable(name: string): string | null {
  let timeZone: string;
  try {
    ({ timeZone } = new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions());
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
  if (timeZone === 'UTC') return `${FIRST} 0 ${name.includes('GMT') ? 'GMT' : 'UTC'}\n`;
  return tables.getOrInsertComputed(timeZone, () => periodsOf(timeZone));
}

function namer(
  timeZone: string,
  locale: string,
  timeZoneName: 'short' | 'longOffset',
): (seconds: number) => string {
  const { format } = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName, hour: 'numeric' });
  return (seconds) =>
    format(seconds * 1_000)
      .split(/\s/)
      .at(-1)!;
}

function periodsOf(timeZone: string): string {
  const offsetAt = namer(timeZone, 'en', 'longOffset');
  const namers = LOCALES.map((locale) => namer(timeZone, locale, 'short'));
  let table = '';
  for (let start = FIRST; start < LAST;) {
    const end = nextChange(offsetAt, start);
    const offset = offsetAt(start).slice('GMT'.length) || '+00:00';
    const [hours = 0, minutes = 0, seconds = 0] = offset.slice(1).split(':').map(Number);
    const east = (offset.startsWith('+') ? 1 : -1) * (hours * 3_600 + minutes * 60 + seconds);
    // Abbreviations are known from 1970 on, so the end of a period is the better place to ask.
    const abbreviation = namers.find((nameAt) => /^[A-Z]+$/.test(nameAt(end - 1)))?.(end - 1);
    table += `${start} ${east} ${abbreviation ?? offset.replace(/:00$|:/g, '')}\n`;
    start = end;
  }
  return table;
}

function nextChange(offsetAt: (seconds: number) => string, start: number): number {
  const offset = offsetAt(start);
  let low = start;
  while (low < LAST && offsetAt(low + STEP) === offset) low += STEP;
  let high = low + STEP;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (offsetAt(middle) === offset) low = middle;
    else high = middle;
  }
  return high;
}
