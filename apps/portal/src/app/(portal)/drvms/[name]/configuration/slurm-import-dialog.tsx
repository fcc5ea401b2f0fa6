'use client';
import { FileButton, Group, Input, Loader, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useRef, useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import { ImportSlurmMutation } from '@/graphql/imports';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import { Refusal } from '@/parts/refusal';
import { Note, SmallButton } from '@/parts/small';
import { type Preview, SlurmImportPreview } from './slurm-import-preview';

/** The API's limit, checked here so that a wrong file is not read and sent first. */
const MAX_KIB = 900;

interface Choice {
  files: { name: string; text: string }[];
  isLoading?: boolean;
  problem?: string;
  preview?: Preview;
  error?: CombinedError;
}

/** Previews the import of the files that are chosen so far, and applies it. */
export default function SlurmImportDialog({ drvm, ...ends }: DialogEnds & { drvm: string }): ReactNode {
  const t = useTranslations('slurmImport');
  const [, send] = useMutation(ImportSlurmMutation);
  const [{ files, isLoading, problem, preview, error }, setChoice] = useState<Choice>({ files: [] });
  const latest = useRef(files);
  const resetPicker = useRef<() => void>(null);
  const choose = async (next: Choice['files']): Promise<void> => {
    latest.current = next;
    setChoice({ files: next, isLoading: next.length > 0 });
    if (next.length === 0) return;
    const result = await send({ drvm, input: { files: next } });
    if (latest.current === next)
      setChoice({ files: next, preview: result.data?.importJobConfiguration, error: result.error });
  };
  /** A file replaces an earlier one of its name, so that it can be corrected. */
  const add = async (chosen: File[]): Promise<void> => {
    resetPicker.current?.();
    const refuse = (text: string): void => setChoice((choice) => ({ ...choice, problem: text }));
    if (chosen.reduce((sum, { size }) => sum + size, 0) > MAX_KIB * 1_024)
      return refuse(t('tooLarge', { max: MAX_KIB }));
    const read = await Promise.all(
      chosen.map(async (file) => ({ name: file.name, text: await file.text() })),
    ).catch(() => null);
    if (read === null) return refuse(t('unreadable'));
    await choose([...new Map([...latest.current, ...read].map((file) => [file.name, file])).values()]);
  };
  const apply = async (): Promise<{ error?: CombinedError; result?: ReactNode }> => {
    const result = await send({ drvm, input: { files, apply: true } });
    const applied = result.data?.importJobConfiguration;
    return {
      error: result.error,
      result: applied && (
        <>
          <Text size="sm" role="status" mb="sm">
            {t('applied')}
          </Text>
          <SlurmImportPreview preview={applied} />
        </>
      ),
    };
  };
  return (
    <FormDialog
      title={t('title')}
      does={t('apply')}
      isDisabled={!preview?.changes.length}
      act={apply}
      {...ends}
    >
      <Input.Wrapper label={t('files')} description={t('filesHint')} error={problem}>
        <Group my="xs">
          <FileButton
            multiple
            resetRef={resetPicker}
            onChange={add}
            inputProps={{ 'aria-label': t('files') }}
          >
            {(props) => <SmallButton {...props}>{t('open')}</SmallButton>}
          </FileButton>
        </Group>
      </Input.Wrapper>
      <Group gap="xs">
        {files.map(({ name }) => (
          <SmallButton
            key={name}
            aria-label={t('remove', { name })}
            onClick={() => choose(files.filter((file) => file.name !== name))}
          >
            {name} ×
          </SmallButton>
        ))}
        {isLoading && <Loader size="xs" />}
      </Group>
      <Refusal error={error} />
      {preview?.changes.length === 0 && <Note>{t('noChanges')}</Note>}
      {preview && <SlurmImportPreview preview={preview} />}
    </FormDialog>
  );
}
