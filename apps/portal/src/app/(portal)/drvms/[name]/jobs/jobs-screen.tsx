'use client';
import { Anchor, Button, Group, Stack, Switch, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { JobsQuery } from '@/graphql/jobs';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { ScreenHead } from '@/parts/screen-head';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { FoundDrvm } from '../found-drvm';
import { JobTable, UsageTable } from './job-tables';
import { StateFilter } from './state-filter';

const ProjectsSection = dynamic(() => import('./projects-section'), { ssr: false });
const ReservationsSection = dynamic(() => import('./reservations-section'), { ssr: false });
const ServicesSection = dynamic(() => import('./services-section'), { ssr: false });
const CrontabSection = dynamic(() => import('./crontab-section'), { ssr: false });
const LoansSection = dynamic(() => import('./loans-section'), { ssr: false });
const SubmitDialog = dynamic(() => import('./submit-dialog'), { ssr: false });

const REFRESH_MS = 2_000;
const PAGE = 25;
const MAX_SHOWN = 400;

export function JobsScreen({ name, id }: { name: string; id: string | null }): ReactNode {
  return (
    <FoundDrvm name={name} id={id} tab="jobs">
      {(drvm) => <Jobs drvm={drvm.id} name={drvm.name} accounts={drvm.accounts} />}
    </FoundDrvm>
  );
}

function Jobs({ drvm, name, accounts }: { drvm: string; name: string; accounts?: string | null }): ReactNode {
  const t = useTranslations('jobs');
  const tHistory = useTranslations('jobHistory');
  const access = useDrvmAccess(drvm);
  const mayUse = allows(access, 'use');
  const [first, setFirst] = useState(PAGE);
  const [isActiveOnly, setActiveOnly] = useInputState(false);
  const [isSubmitting, setSubmitting] = useState(false);
  const [user, setUser] = useInputState('');
  const [state, setState] = useState('');
  const filter = {
    phase: isActiveOnly ? 'active' : undefined,
    user: user.trim() || undefined,
    state: state || undefined,
  };
  const { data, error, refresh } = usePolledQuery(
    { query: JobsQuery, variables: { drvm, first, filter } },
    REFRESH_MS,
  );
  return (
    <Stack gap="md">
      <ScreenHead isTab title={t('title', { name })} what={t('what')}>
        <Anchor
          component={Link}
          href={`/jobs/history?${new URLSearchParams({ drvm: name, id: drvm })}`}
          size="sm"
        >
          {tHistory('title')}
        </Anchor>
      </ScreenHead>
      <Group justify="space-between">
        <Switch label={t('activeOnly')} checked={isActiveOnly} onChange={setActiveOnly} />
        <StateFilter value={state} onChange={setState} />
        <TextInput
          aria-label={t('ofUser')}
          placeholder={t('ofUser')}
          maxLength={255}
          mr="auto"
          value={user}
          onChange={setUser}
        />
        {mayUse && data && (
          <ActionButton icon={IconPlus} onClick={() => setSubmitting(true)}>
            {t('submitJob')}
          </ActionButton>
        )}
      </Group>
      {data === undefined ? (
        <Awaited error={error} onRetry={refresh} height={300} />
      ) : data.jobs.nodes.length === 0 ? (
        <Empty title={t(Object.values(filter).some(Boolean) ? 'noMatch' : 'none')} hint={t('noneHint')} />
      ) : (
        <JobTable drvm={{ name, id: drvm }} jobs={data.jobs.nodes} />
      )}
      {data?.jobs.pageInfo.hasNextPage && first < MAX_SHOWN && (
        <Button variant="default" mx="auto" onClick={() => setFirst(first * 4)}>
          {t('older')}
        </Button>
      )}
      <ServicesSection
        drvm={{ name, id: drvm }}
        hasAccounts={accounts === 'personal' || accounts === 'site'}
        mayUse={mayUse}
      />
      {mayUse && <CrontabSection drvm={drvm} />}
      <ReservationsSection drvm={drvm} mayManage={allows(access, 'manage')} />
      <ProjectsSection
        drvm={drvm}
        hasFolders={accounts === 'personal'}
        mayManage={allows(access, 'manage')}
      />
      {data?.jobUsage && data.jobUsage.length > 0 && <UsageTable usage={data.jobUsage} />}
      <LoansSection drvm={drvm} />
      {isSubmitting && (
        <SubmitDialog
          drvm={{ id: drvm, name, accounts }}
          onSubmitted={refresh}
          onClose={() => setSubmitting(false)}
        />
      )}
    </Stack>
  );
}
