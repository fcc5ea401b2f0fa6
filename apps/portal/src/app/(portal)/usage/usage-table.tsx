'use client';
import { useFormatter, useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { UsageOfQuery } from '@/gen/graphql';
import { share, useAmounts } from '@/parts/amounts';
import { TextButton } from '@/parts/buttons';
import { ListTable } from '@/parts/list-table';
import { Detail } from '@/parts/small';
import { useEnergyWords } from '@/parts/use-energy-words';
import type { BY } from './usage-choice';

type Usage = UsageOfQuery['usage'];

export function UsageTable({
  by,
  usage,
  onChoose,
}: {
  by: (typeof BY)[number];
  usage: Usage;
  /** Narrows the report to one row. */
  onChoose: (filters: Record<string, string>) => void;
}): ReactNode {
  const t = useTranslations('usage');
  const format = useFormatter();
  const { kWh } = useEnergyWords();
  const { bytes } = useAmounts();
  // Disk, traffic and energy are known only for a whole DRVM.
  const isOfParts = by === 'person' || by === 'project';
  const isNamed = isOfParts || by === 'course';
  const number = (value: number): string =>
    format.number(value, { minimumFractionDigits: 2, maximumFractionDigits: 2 });
  const minute = (at: string): string =>
    format.dateTime(new Date(at), { dateStyle: 'medium', timeStyle: 'short', timeZone: 'UTC' });
  const held = (all: number, used: number): ReactNode => (
    <td className="figure">
      {number(all)}
      <Detail>
        {t('used', { used: number(used), share: format.number(share(used, all), { style: 'percent' }) })}
      </Detail>
    </td>
  );
  const cells = (sums: Usage['total']): ReactNode => (
    <>
      {held(sums.coreHours, sums.usedCoreHours)}
      {held(sums.memoryGiBHours, sums.usedMemoryGiBHours)}
      {usage.total.gpuHours > 0 && <td className="figure">{number(sums.gpuHours)}</td>}
      {isOfParts ? (
        <>
          <td className="figure">{format.number(sums.jobs)}</td>
          <td className="figure">
            {format.number(share(sums.coreHours, usage.total.coreHours), { style: 'percent' })}
          </td>
        </>
      ) : (
        <>
          <td className="figure">{number(sums.diskGiBHours)}</td>
          <td className="figure">
            {bytes(sums.readBytes)} / {bytes(sums.writtenBytes)}
            <Detail>{t('operations', { count: sums.ioOperations })}</Detail>
          </td>
          <td className="figure">
            {bytes(sums.receivedBytes)} / {bytes(sums.sentBytes)}
          </td>
          <td className="figure">{sums.energyKWh == null ? '–' : kWh(sums.energyKWh)}</td>
        </>
      )}
    </>
  );
  const nameOf = (item: Usage['items'][number]): ReactNode => {
    const name = item[by];
    if (!name) return t(`rest.${by}`);
    if (!isNamed) return name;
    return (
      <TextButton inherit ta="left" onClick={() => onChoose({ tenant: item.tenant, [by]: name })}>
        {name}
      </TextButton>
    );
  };
  return (
    <ListTable
      label={t('title')}
      minWidth={880}
      caption={t('range', { from: minute(usage.from), to: minute(usage.to) })}
      heads={[
        t(`bys.${by}`),
        by === 'tenant' ? null : t('bys.tenant'),
        t('coreHours'),
        t('memory'),
        usage.total.gpuHours > 0 ? t('gpuHours') : null,
        ...(isOfParts ? ['jobs', 'share'] : ['disk', 'diskTraffic', 'network', 'energy']).map((head) =>
          t(head),
        ),
      ]}
      foot={
        <tr style={{ fontWeight: 600 }}>
          <th scope="row">{t('total')}</th>
          {/* On a phone, a cell gets its label by its position, so no cell may span two columns. */}
          {by !== 'tenant' && <td />}
          {cells(usage.total)}
        </tr>
      }
    >
      {usage.items.map((item) => (
        <tr key={`${item.tenant}/${item[by] ?? ''}`}>
          <th scope="row" style={{ overflowWrap: 'anywhere' }}>
            {nameOf(item)}
          </th>
          {by !== 'tenant' && <td>{item.tenant}</td>}
          {cells(item)}
        </tr>
      ))}
    </ListTable>
  );
}
