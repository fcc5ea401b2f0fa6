'use client';
import { NativeSelect, Progress, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { BuildImageMutation, PullImageMutation } from '@/graphql/images';
import { DepartmentField } from '@/parts/department-field';
import { FileField } from '@/parts/file-field';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { sendBytes } from '../drvms/[name]/files/file-requests';

export type ImageSource = 'import' | 'pull' | 'build';

export default function NewImageDialog({
  source,
  bases,
  onClose,
}: {
  source: ImageSource;
  bases: string[];
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('images');
  const [, pull] = useMutation(PullImageMutation);
  const [, build] = useMutation(BuildImageMutation);
  const [sent, setSent] = useState<number>();
  const [uploading] = useState(() => new AbortController());
  const imageOf = ({ text }: FormValues) => ({
    name: text('name'),
    ...(text('tenant') && { tenant: text('tenant') }),
  });
  const acts = {
    import: async (values: FormValues) => {
      const [file = new File([], '')] = values.files('archive');
      const query = new URLSearchParams({ ...imageOf(values), fileName: file.name });
      const address = `${BASE_PATH}/api/v1/images/import?${query}`;
      const { error, response } = await sendBytes('POST', address, file, {
        signal: uploading.signal,
        onProgress: setSent,
      });
      setSent(undefined);
      return { error, operationId: response && (JSON.parse(response) as { id: string }).id };
    },
    pull: async (values: FormValues) => {
      const { data, error } = await pull({
        input: { ...imageOf(values), reference: values.text('reference') },
      });
      return { error, operationId: data?.pullImage.id };
    },
    build: async (values: FormValues) => {
      const { text, lines } = values;
      const { data, error } = await build({
        input: {
          ...imageOf(values),
          from: text('from'),
          commands: lines('commands'),
          networkOf: text('networkOf') || null,
        },
      });
      return { error, operationId: data?.buildImage.id };
    },
  };
  return (
    <FormDialog
      title={t(`add.${source}`)}
      does={t(`add.${source}`)}
      act={acts[source]}
      onClose={() => {
        uploading.abort();
        onClose();
      }}
    >
      <TextInput name="name" label={t('name')} required data-autofocus />
      <DepartmentField />
      {source === 'import' && (
        <FileField name="archive" label={t('archive')} description={t('archiveHint')} required />
      )}
      {sent !== undefined && <Progress value={sent * 100} aria-label={t('add.import')} />}
      {source === 'pull' && (
        <TextInput name="reference" label={t('reference')} description={t('referenceHint')} required />
      )}
      {source === 'build' && (
        <>
          <NativeSelect name="from" label={t('base')} data={bases} required />
          <Textarea name="commands" label={t('commands')} description={t('commandsHint')} rows={5} required />
          <TextInput name="networkOf" label={t('networkOf')} description={t('networkOfHint')} />
        </>
      )}
    </FormDialog>
  );
}
