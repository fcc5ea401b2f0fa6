import type { UsageRow, UsageView } from '@drvs/contracts';
import { stringify } from 'csv-stringify/sync';

const FIGURES: readonly (keyof UsageRow)[] = [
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
  'gpuHours',
  'jobs',
];

/** RFC 4180. A cell that a spreadsheet would take for a formula is made text. */
export function usageCsv({ items, by }: UsageView): string {
  const labels = ['tenant', 'drvm', 'day'];
  return stringify(items, {
    columns: [...(labels.includes(by) ? labels : ['tenant', by]), ...FIGURES],
    header: true,
    record_delimiter: 'windows',
    escape_formulas: true,
  });
}
