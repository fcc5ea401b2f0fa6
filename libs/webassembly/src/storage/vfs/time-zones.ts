/** The time zone database for guests, from the copy that Node.js carries, so that a DRVM stores none. */

/** In seconds: from before the first standard time to the end of what 64 bits of nanoseconds hold. */
const FIRST = Date.UTC(1840, 0) / 1_000;
const LAST = Date.UTC(2263, 0) / 1_000;
/** Each locale has the abbreviations of its own region only. */
const LOCALES = ['en-US', 'en-GB', 'en-IE', 'en-IN', 'en-CA', 'en-AU', 'en-ZA', 'ja'];

/** By canonical name, of which there are a few hundred. */
const tables = new Map<string, string>();

/** A line `START OFFSET ABBREVIATION` for each period, in seconds since 1970 and east of UTC; null for an unknown zone. */
export function zoneTable(name: string): string | null {
  try {
    const { timeZone } = new Intl.DateTimeFormat('en', { timeZone: name }).resolvedOptions();
    if (timeZone === 'UTC') return `${FIRST} 0 ${name.includes('GMT') ? 'GMT' : 'UTC'}\n`;
    return tables.getOrInsertComputed(timeZone, () => periodsOf(timeZone));
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

function namer(timeZone: string, locale: string): (seconds: number) => string {
  const { format } = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName: 'short', hour: 'numeric' });
  return (seconds) =>
    format(seconds * 1_000)
      .split(/\s/)
      .at(-1)!;
}

function periodsOf(timeZone: string): string {
  const namers = LOCALES.map((locale) => namer(timeZone, locale));
  let table = '';
  for (let start = FIRST; start < LAST;) {
    const zoned = Temporal.Instant.fromEpochMilliseconds(start * 1_000).toZonedDateTimeISO(timeZone);
    const end = (zoned.getTimeZoneTransition('next')?.epochMilliseconds ?? LAST * 1_000) / 1_000;
    const { offset } = zoned;
    const east = zoned.offsetNanoseconds / 1e9;
    // Abbreviations are known from 1970 on, so the end of a period is the better place to ask.
    const abbreviation = namers.find((nameAt) => /^[A-Z]+$/.test(nameAt(end - 1)))?.(end - 1);
    table += `${start} ${east} ${abbreviation ?? offset.replace(/:00$|:/g, '')}\n`;
    start = end;
  }
  return table;
}
