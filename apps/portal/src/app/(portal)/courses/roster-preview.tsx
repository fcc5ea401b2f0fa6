import { Stack, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import type { CourseImportFieldsFragment as Roster } from '@/gen/graphql';
import { METRICS, useAmounts } from '@/parts/amounts';
import { ImportRows } from '@/parts/import/import-rows';

type Row = Roster['rows'][number];
const MAX_ABSENT_SHOWN = 10;

/** A roster's people and DRVMs, before or after its import. */
export default function RosterPreview({
  roster,
  maxHeight,
  isStale,
}: {
  roster: Roster;
  maxHeight: string;
  isStale: boolean;
}) {
  const t = useTranslations('courses');
  const tLists = useTranslations('lists');
  const format = useFormatter();
  const { amount } = useAmounts();
  const { rows, noticeTexts, absent, each, endsAt } = roster;
  const team = [t('team'), (row: Row) => row.team] as const;
  const tRoles = useTranslations('shell.roles');
  const isSpecial = (row: Row): boolean => !!row.staff || (row.isNewUser && row.role !== 'member');
  const role = [
    t('staff.role'),
    (row: Row) =>
      isSpecial(row) && (
        <b style={{ overflowWrap: 'normal' }}>
          {row.staff ? t(`staff.${row.staff}`) : tRoles(String(row.role))}
        </b>
      ),
  ] as const;
  const guests = rows.filter(({ account, isNewUser }) => account && isNewUser).length;
  const drvms = new Set(rows.flatMap(({ drvm, isNewDrvm }) => (isNewDrvm ? [drvm] : []))).size;
  const shownAbsent = absent.slice(0, MAX_ABSENT_SHOWN);
  return (
    <Stack gap="xs">
      <ImportRows
        rows={rows}
        notices={noticeTexts ?? []}
        maxHeight={maxHeight}
        isStale={isStale}
        columns={[
          [t('person'), ({ displayName }) => displayName],
          [t('account'), ({ name, email }) => (email && email !== name ? `${name} (${email})` : name)],
          ...(rows.some((row) => row.team) ? [team] : []),
          ...(rows.some(isSpecial) ? [role] : []),
          ['DRVM', ({ drvm }) => drvm],
        ]}
      />
      <Text size="sm">
        {t('summary', {
          users: rows.filter(({ isNewUser }) => isNewUser).length,
          drvms,
          size: METRICS.map((metric) => amount(metric, each[metric])).join(' · '),
        })}{' '}
        {t('atOnce', { count: roster.atOnce })} {guests > 0 && t('guests', { count: guests })}{' '}
        {endsAt &&
          t('ends', { at: format.dateTime(new Date(endsAt), { dateStyle: 'long', timeStyle: 'long' }) })}{' '}
        {absent.length > 0 &&
          t('absent', {
            names: tLists('names', {
              names: shownAbsent.join(', '),
              more: absent.length - shownAbsent.length,
            }),
          })}
      </Text>
    </Stack>
  );
}
