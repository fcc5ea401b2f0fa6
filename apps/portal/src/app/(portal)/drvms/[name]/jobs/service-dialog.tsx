'use client';
import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation, useQuery } from 'urql';
import { ProjectsQuery } from '@/graphql/jobs';
import { AddServiceMutation } from '@/graphql/services';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';

/** @param hasAccounts the DRVM tells its people apart, so a service can be shared with some of them */
export function ServiceDialog({
  drvm,
  hasAccounts,
  ...ends
}: { drvm: string; hasAccounts: boolean } & DialogEnds): ReactNode {
  const t = useTranslations('services');
  const tJob = useTranslations('applications.job');
  const [{ data }] = useQuery({ query: ProjectsQuery, variables: { drvm } });
  const projects = (data?.projects ?? []).flatMap(({ name, isMember }) => (isMember ? name : []));
  const [, add] = useMutation(AddServiceMutation);
  const act = ({ text, number }: FormValues): ReturnType<typeof add> =>
    add({
      drvm,
      input: {
        name: text('name'),
        command: ['/bin/sh', '-c', text('command')],
        port: number('port'),
        cpus: number('cpus'),
        memoryMiB: number('memoryMiB'),
        sharedWith: text('sharedWith') || null,
        project: text('project') || null,
      },
    });
  return (
    <FormDialog title={t('add')} what={t('addWhat')} does={t('add')} act={act} {...ends}>
      <TextInput name="name" label={t('name')} description={t('nameHint')} required data-autofocus />
      <TextInput
        name="command"
        label={t('command')}
        description={t('commandHint')}
        placeholder="python3 -m http.server 8000"
        spellCheck={false}
        required
      />
      <SimpleGrid cols={{ base: 1, xs: 2 }} style={{ alignItems: 'end' }}>
        <TextInput
          name="port"
          label={t('port')}
          description={t('portHint')}
          type="number"
          min={1}
          max={65_535}
        />
        {hasAccounts && (
          <NativeSelect
            name="sharedWith"
            label={t('sharedWith')}
            data={[{ value: '', label: t('nobody') }, ...projects]}
          />
        )}
        <TextInput name="cpus" label={tJob('cpus')} type="number" min={1} defaultValue={1} />
        <TextInput
          name="memoryMiB"
          label={tJob('memory')}
          type="number"
          min={16}
          placeholder={tJob('automatic')}
        />
        {projects.length > 1 && (
          <NativeSelect
            name="project"
            label={tJob('project')}
            data={[{ value: '', label: tJob('automatic') }, ...projects]}
          />
        )}
      </SimpleGrid>
    </FormDialog>
  );
}
