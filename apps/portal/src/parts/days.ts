/** YYYY-MM-DD in the browser's time zone, which is how Swedish writes it. */
export const dayOf = (instant?: string | null): string =>
  instant ? new Date(instant).toLocaleDateString('sv') : '';

/** The last second of a YYYY-MM-DD in the browser's time zone. */
export const endOfDay = (day: string): string => new Date(`${day}T23:59:59`).toISOString();
