'use client';
import { NativeSelect, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { type CombinedError, useMutation, useQuery } from 'urql';
import { ProjectFoldersQuery, SetFileModeMutation } from '@/graphql/files';
import { Awaited } from '@/parts/awaited';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { makeLink, rename } from './file-requests';
import { type Entry, octalOf } from './listing';
import { nameOf, within } from './paths';

/** Moves a folder into that of a project, because nobody else can enter a home. A link keeps its former path working. */
export default function ShareDialog({
  drvm,
  folder,
  onClose,
  onShared,
}: {
  drvm: string;
  folder: Entry;
  onClose: () => void;
  onShared: (path: string) => void;
}): ReactNode {
  const t = useTranslations('files.sharing');
  const [listed, reload] = useQuery({ query: ProjectFoldersQuery, variables: { drvm } });
  const [, setFileMode] = useMutation(SetFileModeMutation);
  const [chosen, setChosen] = useState<string>();
  /** Set once the folder has moved, so that a retry continues with the next step. */
  const [movedTo, setMovedTo] = useState<string>();
  const [isSending, setSending] = useState(false);
  const [error, setError] = useState<CombinedError | null>();
  const name = nameOf(folder.path);
  const projects = listed.data?.projectFolders.filter(({ isOwn, problem }) => isOwn && !problem);
  const project = projects?.find((each) => each.name === chosen) ?? projects?.[0];
  const target = project && within(project.path, name);

  const share = async (to: string): Promise<CombinedError | null> => {
    const refused = movedTo ? null : await rename(drvm, folder.path, to);
    if (refused) return refused;
    setMovedTo(to);
    // DRVS gives the project's group what its members can read, which a private folder would prevent.
    const opened = await setFileMode({
      drvm,
      path: to,
      mode: octalOf(folder.mode | 0o050),
      recursive: false,
    });
    return opened.error ?? makeLink(drvm, folder.path, to);
  };
  const submit = async (to: string): Promise<void> => {
    setSending(true);
    const failure = await share(to);
    setSending(false);
    setError(failure);
    if (!failure) onShared(to);
  };
  return (
    <Dialog title={t('title', { name })} onClose={onClose}>
      {!projects && <Awaited error={listed.error} onRetry={reload} height={120} />}
      {projects?.length === 0 && <Text size="sm">{t('noProject')}</Text>}
      {target && (
        <Form onSubmit={() => submit(movedTo ?? target)} style={{ overflowWrap: 'anywhere' }}>
          <NativeSelect
            label={t('project')}
            data={projects?.map((each) => each.name)}
            value={project.name}
            disabled={movedTo !== undefined}
            onChange={(event) => setChosen(event.currentTarget.value)}
          />
          <Text size="sm">
            {error && movedTo ? t('unfinished', { path: movedTo }) : t('what', { path: target })}
          </Text>
          <FormEnd error={error ?? undefined} does={t('does')} isSending={isSending} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
