'use client';
import { Button, Group, Paper, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useQuery } from 'urql';
import { FilesQuery } from '@/graphql/files';
import { TextButton } from '@/parts/buttons';
import { Refusal } from '@/parts/refusal';
import { shownEntries } from './listing';
import { nameOf, parentOf } from './paths';

/** Browses the folders below `/home` inside a form. */
export function FolderPicker({
  drvm,
  start,
  onPicked,
}: {
  drvm: string;
  start: string;
  onPicked: (path: string) => void;
}): ReactNode {
  const t = useTranslations('files.picker');
  const [path, setPath] = useState(start);
  const [{ data, error, fetching }] = useQuery({
    query: FilesQuery,
    variables: { drvm, path },
    requestPolicy: 'network-only',
  });
  const entries = fetching || error ? [] : shownEntries(data?.files ?? []);
  // The listing of a link to a file is that link.
  const isFolder = !fetching && !error && !entries.some((entry) => entry.path === path);
  return (
    <Paper withBorder p="xs" role="group" aria-label={t('label')} style={{ overflowWrap: 'anywhere' }}>
      <Group justify="space-between" mb="xs">
        <Text size="sm" fw={600}>
          {path}
        </Text>
        <Button size="xs" disabled={!isFolder} onClick={() => onPicked(path)}>
          {t('pick')}
        </Button>
      </Group>
      <Stack gap={4} align="flex-start" mah={180} style={{ overflowY: 'auto' }}>
        {path.startsWith('/home/') && (
          <TextButton onClick={() => setPath(parentOf(path))}>{t('up')}</TextButton>
        )}
        {entries
          .filter(({ kind }) => isFolder && (kind === 'directory' || kind === 'symlink'))
          .map((entry) => (
            <TextButton key={entry.path} onClick={() => setPath(entry.path)}>
              {nameOf(entry.path)}
            </TextButton>
          ))}
      </Stack>
      <Refusal error={error} />
    </Paper>
  );
}
