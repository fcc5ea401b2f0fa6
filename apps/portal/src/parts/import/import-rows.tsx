import type { Localizable } from '@drvs/contracts/localizable';
import { Group, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { Fragment, type ReactNode } from 'react';
import { useErrorText } from '@/i18n/use-error-text';
import { type ErrorMessage, textsOf } from '../errors';
import { Detail } from '../small';
import { Table } from '../table';
import { Tag } from '../tag';
import classes from './import-rows.module.css';

interface ImportedRow {
  line?: number | null;
  outcome: string;
  column?: string | null;
  error?: ErrorMessage | null;
}

/** For the imports whose rows have their error as separate fields. */
export const withRowError = <Row extends { error?: string | null } & Omit<ErrorMessage, 'message'>>({
  error,
  hint,
  texts,
  ...row
}: Row) => ({
  ...row,
  error: error ? { message: error, hint, texts } : null,
});

const COLORS: Record<string, string> = { refused: 'red', exists: 'gray', waiting: 'yellow' };

/** The rows of a file as the API understood them. Rejected rows come first, each with its line, column and remedy. */
export function ImportRows<Row extends ImportedRow>({
  rows,
  notices,
  columns,
  maxHeight = '45vh',
  isStale = false,
}: {
  rows: readonly Row[];
  notices: readonly Localizable[];
  columns: readonly (readonly [head: string, cell: (row: Row) => ReactNode])[];
  maxHeight?: string;
  isStale?: boolean;
}) {
  const t = useTranslations('importing');
  const translate = useErrorText();
  const sorted = rows.toSorted((a, b) => Number(!a.error) - Number(!b.error));
  // A full quota rejects many rows for one reason, which is written out once.
  const firstWith = new Map(sorted.toReversed().map((row) => [row.error?.message, row]));
  const reasonOf = (row: Row, error: ErrorMessage): string => {
    const first = firstWith.get(error.message) ?? row;
    const [message, hint = ''] = textsOf(error).map(translate);
    return first === row ? `${message}. ${hint}` : t('sameAs', { line: first.line ?? 0 });
  };
  return (
    <Stack gap="xs">
      <Group gap="xs" role="status">
        {[...Map.groupBy(sorted, ({ outcome }) => outcome)].map(([outcome, { length }]) => (
          <Tag key={outcome} color={COLORS[outcome] ?? 'teal'} size="lg">
            {t(`counts.${outcome}`, { count: length })}
          </Tag>
        ))}
      </Group>
      <section
        className={`card rounded ${classes.rows}`}
        style={{ maxHeight }}
        aria-label={t('rows')}
        aria-busy={isStale}
        data-stale={isStale || undefined}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: it is scrolled by keyboard too
        tabIndex={0}
      >
        <Table heads={[t('line'), ...columns.map(([head]) => head), t('outcome')]}>
          {sorted.map((row) => (
            <Fragment key={row.line}>
              <tr data-refused={row.error ? true : undefined} style={row.error ? { border: 0 } : undefined}>
                <td className="numeric">{row.line}</td>
                {columns.map(([head, cell]) => (
                  <td key={head}>{cell(row)}</td>
                ))}
                <td>
                  <Tag color={COLORS[row.outcome] ?? 'teal'}>{t(`outcomes.${row.outcome}`)}</Tag>
                </td>
              </tr>
              {row.error && (
                <tr data-refused>
                  <td colSpan={columns.length + 2} style={{ paddingTop: 0, fontWeight: 400 }}>
                    <b>
                      {t(row.column ? 'atColumn' : 'atLine', {
                        line: row.line ?? 0,
                        column: row.column ?? '',
                      })}
                    </b>{' '}
                    {reasonOf(row, row.error)}
                  </td>
                </tr>
              )}
            </Fragment>
          ))}
        </Table>
      </section>
      {notices.length > 0 && <Detail>{t('notices', { notices: notices.map(translate).join('; ') })}</Detail>}
    </Stack>
  );
}
