/** Rows with the same columns as RFC 4180 has them, with the formula characters of spreadsheets made harmless. */
export function toCsv(rows: readonly Record<string, string | null | undefined>[]): string {
  const field = (value: string | null | undefined) =>
    `"${(value ?? '').replace(/^[=+\-@\t\r]/, "'$&").replaceAll('"', '""')}"`;
  const lines = rows.map((row) => Object.values(row).map(field).join(','));
  return [Object.keys(rows[0] ?? {}).join(','), ...lines, ''].join('\r\n');
}
