'use client';
import { Badge } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';

/** A moment of the last day, in words: the day of the week and the time. */
export function useMomentWords() {
  const format = useFormatter();
  return (at: Date) => format.dateTime(at, { weekday: 'short', hour: 'numeric', minute: '2-digit' });
}

/** Replaces the live badge while a past time is shown. */
export function PastBadge({ at }: { at: Date }) {
  const t = useTranslations('past');
  const moment = useMomentWords();
  return (
    <Badge variant="filled" color="violet.8" tt="none" role="status">
      {t('asOf', { moment: moment(at) })}
    </Badge>
  );
}
