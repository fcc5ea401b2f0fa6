'use client';
import { Button, SimpleGrid, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useRef, useState } from 'react';
import { useMutation } from 'urql';
import { randomId } from '@/graphql/connection';
import { SubmitJobMutation } from '@/graphql/jobs';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';

/** Options of sbatch, each with an example. */
const FIELDS = {
  'job-name': '',
  chdir: '/home',
  'cpus-per-task': '1',
  mem: '2G',
  time: '1:30:00',
  array: '1-30',
};

export function SubmitDialog({
  drvm,
  onSubmitted,
  onClose,
}: {
  drvm: string;
  onSubmitted: (number: number) => void;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('jobs');
  const [script, setScript] = useState('#!/bin/bash\n');
  const [values, setValues] = useState<Record<string, string>>({});
  const [{ error, fetching }, submitJob] = useMutation(SubmitJobMutation);
  const last = useRef({ text: '', requestKey: '' });

  const submit = async (): Promise<void> => {
    const options = Object.entries(values).flatMap(([name, value]) =>
      value.trim() ? `--${name}=${value.trim()}` : [],
    );
    // A retry after a lost response submits no second job.
    const text = JSON.stringify([script, options]);
    if (last.current.text !== text) last.current = { text, requestKey: randomId() };
    const { data } = await submitJob({
      drvm,
      input: { script, options, requestKey: last.current.requestKey },
    });
    if (!data) return;
    onSubmitted(data.submitJob.number);
    onClose();
  };
  return (
    <Dialog title={t('submitJob')} onClose={onClose}>
      <Form onSubmit={submit}>
        <Textarea
          label={t('script')}
          description={t('scriptHint')}
          rows={8}
          spellCheck={false}
          styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
          value={script}
          onChange={(event) => setScript(event.currentTarget.value)}
          required
          data-autofocus
        />
        <SimpleGrid cols={2}>
          {Object.entries(FIELDS).map(([name, example]) => (
            <TextInput
              key={name}
              label={t(`fields.${name}`)}
              placeholder={example && t('example', { example })}
              value={values[name] ?? ''}
              onChange={(event) => setValues({ ...values, [name]: event.currentTarget.value })}
            />
          ))}
        </SimpleGrid>
        <Refusal error={error} />
        <Button type="submit" loading={fetching}>
          {t('submit')}
        </Button>
      </Form>
    </Dialog>
  );
}
