import { Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { CourseFieldsFragment as Course } from '@/gen/graphql';
import { EndCourseMutation, ExtendCourseMutation } from '@/graphql/courses';
import { dayOf, endOfDay } from '@/parts/days';
import { FormDialog } from '@/parts/form-dialog';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Strong } from '@/parts/small';

const DAY_S = 86_400;

interface Props {
  course: Course;
  onClose: () => void;
}

export function ExtendDialog({ course, onClose }: Props) {
  const t = useTranslations('courses');
  const format = useFormatter();
  const [lastDay, setLastDay] = useInputState('');
  const [, extend] = useMutation(ExtendCourseMutation);
  const earliest = dayOf((course.state === 'active' && course.endsAt) || new Date().toISOString());
  return (
    <FormDialog
      title={t('extend.title', { name: course.name })}
      what={t('extend.what')}
      does={t('extend.does')}
      isNarrow
      act={() => extend({ course: course.id, endsAt: endOfDay(lastDay) })}
      onClose={onClose}
    >
      <TextInput
        name="endsAt"
        label={t('lastDay')}
        description={t('untilEndOfDay')}
        type="date"
        min={earliest}
        max="9999-12-30"
        value={lastDay}
        onChange={setLastDay}
        required
        data-autofocus
      />
      {lastDay >= earliest && (
        <Text size="sm">
          {t('ends', {
            at: format.dateTime(new Date(endOfDay(lastDay)), { dateStyle: 'long', timeStyle: 'long' }),
          })}
        </Text>
      )}
    </FormDialog>
  );
}

export function EndDialog({ course, onClose }: Props) {
  const t = useTranslations('courses');
  const format = useFormatter();
  const [days, setDays] = useState<Quantity>(Math.ceil(course.keepSeconds / DAY_S));
  const [, end] = useMutation(EndCourseMutation);
  const keepSeconds = Number(days) * DAY_S;
  return (
    <FormDialog
      title={t('end.title', { name: course.name })}
      what={t('end.what')}
      does={t('end.does')}
      isNarrow
      isDanger
      act={() => end({ course: course.id, keepSeconds })}
      onClose={onClose}
    >
      <QuantityInput
        kind="whole"
        label={t('end.keepDays')}
        min={1}
        max={1830}
        value={days}
        onChange={setDays}
        required
      />
      {keepSeconds > 0 && (
        <Strong>
          {t('deletes', {
            at: format.dateTime(Date.now() + keepSeconds * 1000, { dateStyle: 'long', timeStyle: 'short' }),
          })}
        </Strong>
      )}
    </FormDialog>
  );
}
