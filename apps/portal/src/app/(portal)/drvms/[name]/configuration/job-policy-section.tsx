'use client';
import { Checkbox, SimpleGrid, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { JobPolicyQuery, SetJobPolicyMutation } from '@/graphql/people';
import { Awaited } from '@/parts/awaited';
import { EditButton } from '@/parts/buttons';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Section } from '@/parts/section';
import { Fact, Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';

const LIMITS = [
  'defaultMinutes',
  'maxMinutes',
  'defaultScratchMiB',
  'maxRunningJobs',
  'maxQueuedJobs',
  'maxCpus',
  'maxGpus',
  'outsideCpu',
  'outsideMemoryMiB',
  'recallSeconds',
  'keptCpusPerGpu',
] as const;

const MINIMUMS: Record<string, number> = { outsideCpu: 0.1, recallSeconds: 10, keptCpusPerGpu: 0 };

export function JobPolicySection({ drvm }: { drvm: string }): ReactNode {
  const t = useTranslations('jobPolicy');
  const mayManage = allows(useDrvmAccess(drvm), 'manage');
  const { data, error, refresh } = usePolledQuery({ query: JobPolicyQuery, variables: { drvm } });
  const [, setPolicy] = useMutation(SetJobPolicyMutation);
  const [isEditing, setEditing] = useState(false);
  const policy = data?.jobPolicy;
  const licenses = policy?.licenses?.map(({ name, count }) => `${name}:${count}`).join(', ');
  const save = ({ number, words, isChecked }: FormValues): ReturnType<typeof setPolicy> =>
    setPolicy({
      drvm,
      base: {
        ...Object.fromEntries(LIMITS.map((name) => [name, policy?.[name]])),
        gpusOnlyInJobs: policy?.gpusOnlyInJobs ?? false,
        licenses: policy?.licenses?.map(({ name, count }) => ({ name, count })) ?? [],
      },
      policy: {
        ...Object.fromEntries(LIMITS.map((name) => [name, number(name)])),
        gpusOnlyInJobs: isChecked('gpusOnlyInJobs'),
        licenses: words('licenses')
          .map((word) => word.split(':'))
          .map(([name = '', count = 1]) => ({ name, count: Number(count) })),
      },
    });
  const close = (): void => {
    setEditing(false);
    refresh();
  };
  const edit = <EditButton name={t('title')} onClick={() => setEditing(true)} />;
  return (
    <Section title={t('title')} aside={mayManage && policy && edit}>
      {policy === undefined ? (
        <Awaited error={error} onRetry={refresh} height={60} />
      ) : !licenses && !policy.gpusOnlyInJobs && LIMITS.every((name) => policy[name] == null) ? (
        <Note>{t('none')}</Note>
      ) : (
        <Table isFacts>
          {LIMITS.filter((name) => policy[name] != null).map((name) => (
            <Fact key={name} name={t(name)}>
              {policy[name]}
            </Fact>
          ))}
          {policy.gpusOnlyInJobs && <Fact name={t('gpusOnlyInJobs')}>{t('yes')}</Fact>}
          {licenses && <Fact name={t('licenses')}>{licenses}</Fact>}
        </Table>
      )}
      {isEditing && (
        <FormDialog title={t('title')} what={t('what')} act={save} onClose={close}>
          <SimpleGrid cols={{ base: 1, sm: 2 }} style={{ alignItems: 'end' }}>
            {LIMITS.map((name) => (
              <TextInput
                key={name}
                name={name}
                label={t(name)}
                type="number"
                min={MINIMUMS[name] ?? 1}
                step={name === 'outsideCpu' ? 0.1 : 1}
                placeholder={t('notSet')}
                defaultValue={policy?.[name] ?? ''}
              />
            ))}
          </SimpleGrid>
          <TextInput
            name="licenses"
            label={t('licenses')}
            placeholder="matlab:5, ansys:2"
            pattern="([\w.@\-]+(:\d+)?[ ,]*)*"
            defaultValue={licenses}
          />
          <Checkbox
            name="gpusOnlyInJobs"
            label={t('gpusOnlyInJobs')}
            description={t('gpusOnlyInJobsHint')}
            defaultChecked={policy?.gpusOnlyInJobs ?? false}
          />
        </FormDialog>
      )}
    </Section>
  );
}
