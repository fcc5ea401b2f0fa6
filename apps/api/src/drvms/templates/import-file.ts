/** The rows of a CSV or xlsx file as requests; the columns are named as the options of `drvs drvm create`. */
import { DrvsError, type Localizable } from '@drvs/contracts';
import {
  InputError,
  looksLikeDate,
  parseCpu,
  parseDiskGiB,
  parseDurationSeconds,
  parseEnd,
  parseMemoryMiB,
  parseNetworkMbps,
  parseWholeNumber,
  suggestName,
} from '@drvs/input';
import type { Cell, TableRow } from '@drvs/input/tables';
import { readTableFile } from '../../platform/http/table-file.js';

export interface ImportRow {
  fields: Record<string, unknown>;
  /** In the file; null for a row that came as JSON. */
  line: number | null;
  /** The file's header for each field that has a cell. */
  columns: Record<string, string>;
  fault: DrvsError | null;
}

const HEADERS = {
  name: ['name', 'nombre', 'drvm', 'drvm name', 'nombre de la drvm'],
  tenant: ['tenant', 'department', 'departamento'],
  owner: ['owner', 'propietario'],
  cpu: ['cpu', 'cpus', 'vcpu', 'vcpus', 'cores', 'núcleos'],
  memoryMiB: ['memory', 'memoria', 'mem', 'ram'],
  diskGiB: ['disk', 'disco'],
  networkMbps: ['network', 'red'],
  nodes: ['nodes', 'nodos'],
  lease: ['lease', 'plazo', 'duración', 'duration'],
  require: ['require', 'requiere'],
  forbid: ['forbid', 'prohíbe'],
  tolerate: ['tolerate', 'tolera'],
} as const;
type Field = keyof typeof HEADERS;

const listOf = ({ text }: Cell): string[] => text.split(/[,;\s]+/).filter((word) => word !== '');

const PARSERS: Record<Field, (cell: Cell, timeZone?: string) => unknown> = {
  name: ({ text }) => text,
  // `Física` can only mean `fisica`: names have neither capitals nor accents.
  tenant: ({ text }) => suggestName(text) || text,
  owner: ({ text }) => text.toLowerCase(),
  cpu: ({ text, unit }) => parseCpu(text, { unit }),
  memoryMiB: ({ text, unit }) => parseMemoryMiB(text, { unit }),
  diskGiB: ({ text, unit }) => parseDiskGiB(text, { unit, allowsZero: true }),
  networkMbps: ({ text, unit }) => parseNetworkMbps(text, { unit, allowsZero: true }),
  nodes: (cell) => (/^\d+([.,]0+)?$/.test(cell.text) ? parseWholeNumber(cell.text) : listOf(cell)),
  lease: ({ text, unit = '' }, timeZone) =>
    looksLikeDate(text)
      ? { endsAt: parseEnd(text, timeZone).toISOString() }
      : { forSeconds: parseDurationSeconds(/\d$/.test(text) ? text + unit : text) },
  require: listOf,
  forbid: listOf,
  tolerate: listOf,
};

export async function readImportFile(
  file: string,
  timeZone?: string,
): Promise<{ rows: ImportRow[]; notices: Localizable[] }> {
  const { rows, noticeTexts: notices } = await readTableFile(file, { headers: HEADERS, required: ['name'] });
  return { rows: rows.map((row) => rowOf(row, timeZone)), notices };
}

function rowOf({ line, cells, fault }: TableRow<Field>, timeZone?: string): ImportRow {
  const refusal = ({ texts: { message, hint } }: InputError, field?: Field): DrvsError =>
    new DrvsError('InvalidInput', message, { field, hint });
  const row: ImportRow = { fields: {}, line, columns: {}, fault: fault && refusal(fault) };
  for (const [field, cell] of Object.entries(cells) as [Field, Cell][]) {
    row.columns[field] = cell.column;
    try {
      row.fields[field] = PARSERS[field](cell, timeZone);
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      row.fault ??= refusal(error, field);
    }
  }
  return row;
}
