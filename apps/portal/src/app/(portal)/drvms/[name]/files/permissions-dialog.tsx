'use client';
import { Button, Checkbox, NativeSelect, Stack, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { SetFileModeMutation } from '@/graphql/files';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Entry, octalOf, permissionsOf } from './listing';
import { nameOf } from './paths';

/** The position of each class's bits in a mode. */
const SHIFTS = { owner: 6, group: 3, others: 0 };
const LEVELS = { none: 0, read: 0o4, write: 0o6 };
type Level = keyof typeof LEVELS;

const levelOf = (bits: number): Level => (bits & 0o2 ? 'write' : bits & 0o4 ? 'read' : 'none');

/** The execute permission follows the read permission. */
const withExecute = (mode: number): number => mode | ((mode & 0o444) >> 2);

export default function PermissionsDialog({
  drvm,
  file,
  onClose,
}: {
  drvm: string;
  file: Entry;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('files.access');
  const isFolder = file.kind === 'directory';
  const [mode, setMode] = useState(file.mode & 0o777);
  const [recursive, setRecursive] = useInputState(false);
  const [{ data, error, fetching }, setFileMode] = useMutation(SetFileModeMutation);
  const isExecutable = isFolder || (mode & 0o100) !== 0;
  const choose = (shift: number, level: Level): void => {
    const bits = LEVELS[level] << shift;
    setMode((mode & ~(0o7 << shift)) | (isExecutable ? withExecute(bits) : bits));
  };
  const submit = async (): Promise<void> => {
    const response = await setFileMode({ drvm, path: file.path, mode: octalOf(mode), recursive });
    if (response.data?.setFileMode.skipped === 0) onClose();
  };
  const skipped = data?.setFileMode.skipped;
  return (
    <Dialog title={t('title', { name: nameOf(file.path) })} onClose={onClose}>
      {skipped ? (
        <Stack>
          <Text size="sm" role="status">
            {t('skipped', { count: skipped })}
          </Text>
          <Button ml="auto" onClick={onClose}>
            {t('done')}
          </Button>
        </Stack>
      ) : (
        <Form onSubmit={submit}>
          {Object.entries(SHIFTS).map(([who, shift]) => (
            <NativeSelect
              key={who}
              label={t(who, { group: file.group ?? '' })}
              description={who === 'group' && file.group === 'user' && t('commonGroup')}
              data={Object.keys(LEVELS)
                .filter((level) => who !== 'owner' || level !== 'none' || levelOf(mode >> shift) === 'none')
                .map((value) => ({ value, label: t(`levels.${value}`) }))}
              value={levelOf(mode >> shift)}
              onChange={(event) => choose(shift, event.currentTarget.value as Level)}
            />
          ))}
          {isFolder ? (
            <Checkbox
              label={t('recursive')}
              description={t('recursiveHint')}
              checked={recursive}
              onChange={setRecursive}
            />
          ) : (
            <Checkbox
              label={t('executable')}
              checked={isExecutable}
              onChange={() => setMode(isExecutable ? mode & ~0o111 : withExecute(mode) | 0o100)}
            />
          )}
          <Text size="sm" c="dimmed">
            {t('mode', { letters: permissionsOf(mode), octal: octalOf(mode) })}
          </Text>
          <FormEnd error={error} does={t('save')} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
