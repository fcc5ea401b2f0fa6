'use client';
import { Button, Group, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { BuildCourseEnvironmentMutation, CourseEnvironmentQuery } from '@/graphql/environments';
import { useAmounts } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { OperationLog } from '@/parts/operation-log';
import { OperationProgress } from '@/parts/operation-progress';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import SoftwareFields from '../../software/software-fields';
import { softwareOf } from '../../software/software-input';

const REFRESH_MS = 5_000;
const KERNELS: Record<string, string> = { python3: 'Python', ir: 'R' };

export default function SoftwarePanel({
  course,
  mayTeach,
}: {
  course: string;
  mayTeach: boolean;
}): ReactNode {
  const t = useTranslations('software');
  const { bytes } = useAmounts();
  const { data, refresh } = usePolledQuery(
    { query: CourseEnvironmentQuery, variables: { course } },
    REFRESH_MS,
  );
  const [, build] = useMutation(BuildCourseEnvironmentMutation);
  const [asked, setAsked] = useState<'build' | 'log'>();
  const [base, setBase] = useState<string[]>();
  if (!data) return null;
  const { environment, operation } = data.courseEnvironment;
  const close = (): void => {
    setAsked(undefined);
    refresh();
  };
  const act = async (values: FormValues) => {
    const response = await build({
      course,
      input: { ...((await softwareOf(values)) ?? { packages: [] }), base },
    });
    return { error: response.error, operationId: response.data?.buildCourseEnvironment.id };
  };
  return (
    <Section
      title={t('title')}
      aside={
        <Group gap="xs">
          {operation && (
            <Button size="xs" variant="subtle" onClick={() => setAsked('log')}>
              {t('lastBuild')}
            </Button>
          )}
          {mayTeach && (
            <Button
              size="xs"
              variant="default"
              onClick={() => {
                setBase(environment?.requested ?? []);
                setAsked('build');
              }}
            >
              {t(environment ? 'change' : 'add')}
            </Button>
          )}
        </Group>
      }
    >
      {!environment ? (
        operation && !asked ? (
          <OperationProgress id={operation} />
        ) : (
          <Note>{t('ofCourse')}</Note>
        )
      ) : (
        <Stack gap={4}>
          <Text size="sm" lineClamp={3}>
            {environment.requested.join(' ')}
          </Text>
          <Note>
            {t('summary', {
              version: environment.version,
              size: bytes(environment.sizeBytes),
              kernels: environment.kernels.map((name) => KERNELS[name] ?? name).join(', '),
            })}
          </Note>
          <details>
            <summary>{t('installed', { count: environment.packages.length })}</summary>
            <Note>{environment.packages.map((each) => each.split('=', 2).join(' ')).join(', ')}</Note>
          </details>
        </Stack>
      )}
      {asked === 'log' && operation && (
        <Dialog
          title={t('lastBuild')}
          size="lg"
          operation={operation}
          afterwards={<OperationLog id={operation} />}
          onClose={close}
        />
      )}
      {asked === 'build' && (
        <FormDialog
          title={t('title')}
          what={t('build.what')}
          does={t('build.does')}
          act={act}
          onClose={close}
        >
          <SoftwareFields requested={environment?.requested} />
        </FormDialog>
      )}
    </Section>
  );
}
