import { Failure } from '../failure.js';
import type { Shell } from '../shell.js';
import { onOneLine } from './table.js';

interface Row {
  line: number | null;
  column: string | null;
  error: { message: string; hint?: string | null } | null;
}

/** Prints the notices, the rows and why rows were refused. @throws Failure if any was */
export function reportImport<T extends Row>(
  shell: Shell,
  { rows, notices }: { rows: T[]; notices: string[] },
  render: (rows: T[]) => string,
): void {
  for (const notice of notices)
    shell.note(shell.isJson ? JSON.stringify({ notice }) : `notice: ${onOneLine(notice)}`);
  const faults = faultsOf(rows);
  shell.result(rows, () => render(rows) + (faults.length === 0 ? '' : `\n${faults.join('\n')}\n`));
  if (faults.length === 0) return;
  throw new Failure('OperationFailed', `${faults.length} of ${rows.length} rows were rejected`, {
    hint: 'The other rows are unaffected. Fix the rejected rows and import only those.',
  });
}

/** A line for each refused row. */
export function faultsOf(rows: readonly Row[]): string[] {
  return rows.flatMap(({ line, column, error }) => {
    if (error === null) return [];
    const place = column === null ? `line ${line}` : `line ${line}, column ${column}`;
    return [onOneLine(`${place}: ${error.message}. ${error.hint ?? ''}`.trim())];
  });
}
