'use client';
import { Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { CrontabQuery, SetCrontabMutation } from '@/graphql/services';
import { FormDialog } from '@/parts/form-dialog';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 5_000;

/** The signed-in person's recurring jobs. */
export default function CrontabSection({ drvm }: { drvm: string }): ReactNode {
  const t = useTranslations('crontab');
  const { data, refresh } = usePolledQuery({ query: CrontabQuery, variables: { drvm } }, REFRESH_MS);
  const [, save] = useMutation(SetCrontabMutation);
  const [isEditing, setEditing] = useState(false);
  if (!data) return null;
  const { text, timeZone } = data.crontab;
  return (
    <Section
      title={t('title')}
      aside={<SmallButton onClick={() => setEditing(true)}>{t('edit')}</SmallButton>}
    >
      {text ? (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
        <pre className="output" tabIndex={0}>
          {text}
        </pre>
      ) : (
        <Note>{t('none')}</Note>
      )}
      {isEditing && (
        <FormDialog
          title={t('title')}
          what={t('what', { timeZone })}
          act={({ raw }) => save({ drvm, input: { text: raw('text') } })}
          onClose={() => setEditing(false)}
          onDone={refresh}
        >
          <Textarea
            name="text"
            label={t('text')}
            placeholder={'#SCRON --time=30\n30 2 * * mon-fri ./backup.sh'}
            defaultValue={text ?? ''}
            rows={10}
            spellCheck={false}
            styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
            data-autofocus
          />
        </FormDialog>
      )}
    </Section>
  );
}
