'use client';
import { Group, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CourseQuotasQuery, SetCourseQuotaMutation } from '@/graphql/teaching';
import { EditButton } from '@/parts/buttons';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

export default function CourseQuotasPanel(): ReactNode {
  const t = useTranslations('courses.quotas');
  const { data, refresh } = usePolledQuery({ query: CourseQuotasQuery });
  const [, save] = useMutation(SetCourseQuotaMutation);
  const [edited, setEdited] = useState<{ user?: string; drvms?: number }>();
  return (
    <Section title={t('title')} aside={<SmallButton onClick={() => setEdited({})}>{t('add')}</SmallButton>}>
      <Note>{t('what')}</Note>
      {data?.courseQuotas.map((quota) => (
        <Group key={quota.user} gap="xs" mt="xs">
          <Text size="sm">{t('row', quota)}</Text>
          <EditButton name={quota.user} onClick={() => setEdited(quota)} />
        </Group>
      ))}
      {edited && (
        <FormDialog
          title={t('title')}
          act={({ text, number }) => save({ user: text('user'), drvms: number('drvms') })}
          onClose={() => {
            setEdited(undefined);
            refresh();
          }}
        >
          <TextInput
            name="user"
            label={t('user')}
            defaultValue={edited.user}
            readOnly={!!edited.user}
            required
          />
          <TextInput
            name="drvms"
            label="DRVMs"
            description={edited.user && t('drvmsHint')}
            type="number"
            min={1}
            defaultValue={edited.drvms}
            required={!edited.user}
          />
        </FormDialog>
      )}
    </Section>
  );
}
