'use client';
import { Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { PlanEnvironmentMutation } from '@/graphql/environments';
import { useErrorText } from '@/i18n/use-error-text';
import { FileField } from '@/parts/file-field';
import { valuesOf } from '@/parts/form-values';
import { Refusal } from '@/parts/refusal';
import { Note } from '@/parts/small';
import { softwareOf } from './software-input';

/** Packages that are typed, or a file of them. What would be changed or refused shows before anything is built. */
export default function SoftwareFields({
  requested = [],
  rows = 5,
}: {
  requested?: readonly string[];
  rows?: number;
}): ReactNode {
  const t = useTranslations('software');
  const translate = useErrorText();
  const [{ data, error }, plan] = useMutation(PlanEnvironmentMutation);
  const [hasFile, setHasFile] = useState(false);
  const check = async (form: HTMLFormElement): Promise<void> => {
    const input = await softwareOf(valuesOf(form));
    setHasFile(input?.file !== undefined);
    if (input?.file !== undefined) await plan({ input });
  };
  return (
    <>
      <Textarea
        name="packages"
        label={t('packages')}
        description={t('packagesHint')}
        rows={rows}
        defaultValue={requested.join('\n')}
        disabled={hasFile}
        spellCheck={false}
      />
      <FileField
        name="file"
        label={t('file')}
        accept=".yml,.yaml,.txt"
        onChange={({ currentTarget: { form } }) => form && check(form)}
      />
      {hasFile && <Refusal error={error} isPreview />}
      {hasFile &&
        data?.planEnvironment.noticeTexts.map(translate).map((notice) => <Note key={notice}>{notice}</Note>)}
    </>
  );
}
