'use client';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { SshQuery } from '@/graphql/interactive';
import { Section } from '@/parts/section';
import { SshCommand } from '@/parts/ssh-command';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import type { Job } from './job-types';

/** The command that reaches the viewer's own running job. It uses the host name, since a node's name may lead to another job. */
export function JobSsh({ drvm, job }: { drvm: string; job: Job }): ReactNode {
  const t = useTranslations('jobs');
  const { name } = useViewer();
  const [pid] = job.pids;
  const isReachable = job.state === 'RUNNING' && job.user === name && pid !== undefined;
  const port = usePolledQuery({ query: SshQuery, pause: !isReachable }).data?.sshServer.port;
  if (!isReachable || !port) return null;
  return (
    <Section title={t('page.ssh')}>
      <SshCommand port={port} drvm={drvm} host={`task-${pid}`} />
    </Section>
  );
}
