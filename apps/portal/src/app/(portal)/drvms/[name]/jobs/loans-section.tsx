'use client';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { JobLoansQuery } from '@/graphql/jobs';
import { ListTable } from '@/parts/list-table';
import { Heading } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

const FIGURES = ['cpuHours', 'memoryGiBHours', 'currentMiB'] as const;

/** What the DRVM lent to preemptible jobs and borrowed for its own. It shows nothing before the first loan. */
export default function LoansSection({ drvm }: { drvm: string }): ReactNode {
  const t = useTranslations('jobs');
  const format = useFormatter();
  const loans = usePolledQuery({ query: JobLoansQuery, variables: { drvm } }).data?.jobLoans ?? [];
  if (loans.length === 0) return null;
  return (
    <>
      <Heading>{t('loans.title')}</Heading>
      <ListTable
        label={t('loans.title')}
        heads={[t('month'), t('loans.side'), ...FIGURES.map((name) => t(`loans.${name}`))]}
      >
        {loans.map((row) => (
          <tr key={`${row.month} ${row.side}`}>
            <td className="numeric">{row.month}</td>
            <td>{t(`loans.${row.side}`)}</td>
            {FIGURES.map((name) => (
              <td key={name} className="numeric">
                {format.number(row[name], { maximumFractionDigits: 3 })}
              </td>
            ))}
          </tr>
        ))}
      </ListTable>
    </>
  );
}
