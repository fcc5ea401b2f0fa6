'use client';
import { TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { Dialog } from '@/parts/dialog';
import { errorCode } from '@/parts/errors';
import { Form, FormEnd } from '@/parts/form';
import { makeFile, makeFolder, rename } from './file-requests';
import { faultOf, nameOf, within } from './paths';

/** A name for a new folder or file, or with `path` another one for what is there. */
export default function NameDialog({
  drvm,
  folder,
  path,
  isFile,
  onClose,
  onDone,
}: {
  drvm: string;
  folder: string;
  path?: string;
  isFile?: boolean;
  onClose: () => void;
  onDone: (path: string) => void;
}) {
  const t = useTranslations('files');
  const [name, setName] = useInputState(path ? nameOf(path) : '');
  const [isAsking, setAsking] = useState(false);
  const [error, setError] = useState<CombinedError>();
  const [taken, setTaken] = useState<string>();
  const [fault, setFault] = useState<ReturnType<typeof faultOf>>(null);
  const submit = async () => {
    const wrong = faultOf(name);
    setFault(wrong);
    if (wrong) return;
    setAsking(true);
    const to = within(folder, name);
    const refused = path ? await rename(drvm, path, to) : await (isFile ? makeFile : makeFolder)(drvm, to);
    setAsking(false);
    if (!refused) onDone(to);
    else if (path && errorCode(refused) === 'AlreadyExists') setTaken(to);
    else setError(refused);
  };
  if (path && taken)
    return (
      <ConfirmDialog
        title={t('replaceTitle', { count: 1, name })}
        what={t('renameReplaces', { name, from: nameOf(path) })}
        does={t('replace')}
        act={async () => ({ error: (await rename(drvm, path, taken, true)) ?? undefined })}
        onClose={() => setTaken(undefined)}
        onDone={() => onDone(taken)}
      />
    );
  return (
    <Dialog
      title={path ? t('renameTitle', { name: nameOf(path) }) : t(isFile ? 'newFile' : 'newFolder')}
      onClose={onClose}
    >
      <Form onSubmit={submit}>
        <TextInput
          label={t('name')}
          value={name}
          onChange={setName}
          error={fault && t(fault)}
          data-autofocus
        />
        <FormEnd error={error} does={t(path ? 'rename' : 'make')} isSending={isAsking} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
