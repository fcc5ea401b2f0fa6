import type { UsageRow, UsageView } from '@drvs/contracts';
import { stringify } from 'csv-stringify/sync';

const COLUMNS: readonly (keyof UsageRow)[] = [
  'tenant',
  'drvm',
  'day',
  'coreHours',
  'memoryGiBHours',
  'diskGiBHours',
  'networkMbpsHours',
  'usedCoreHours',
  'usedMemoryGiBHours',
  'readBytes',
  'writtenBytes',
  'ioOperations',
  'receivedBytes',
  'sentBytes',
  'energyKWh',
];

/** RFC 4180. A cell that a spreadsheet would take for a formula is made text. */
export function usageCsv({ items }: UsageView): string {
  return stringify(items, {
    columns: [...COLUMNS],
    header: true,
    record_delimiter: 'windows',
    escape_formulas: true,
  });
}
