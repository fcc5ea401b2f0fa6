import { useFormatter } from 'next-intl';

/** A word as `toISOString` writes it. A time inside a path or a name is not one. */
const INSTANT = /(?<=^|[\s(])\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z(?=$|[\s,;:)]|\.(\s|$))/g;

/** Rewrites the times in a text of the API, which are in UTC, in the reader's time zone and language. */
export function useLocalTimes(): (text: string) => string {
  const format = useFormatter();
  return (text) =>
    text.replace(INSTANT, (instant) => {
      const at = Date.parse(instant);
      return Number.isNaN(at) ? instant : format.dateTime(at, { dateStyle: 'medium', timeStyle: 'short' });
    });
}
