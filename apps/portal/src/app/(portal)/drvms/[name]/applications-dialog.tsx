'use client';

import { Anchor, Button, Group, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { ApplicationsQuery as QueryData } from '@/gen/graphql';
import { Awaited } from '@/parts/awaited';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import Link from '@/parts/link';
import { jobHref } from '@/parts/links';
import { SshCommand } from '@/parts/ssh-command';
import { usePolledQuery } from '@/parts/use-polled-query';
import { ApplicationsQuery, SshQuery, StopApplicationMutation } from '../../../../graphql/interactive';
import {
  ApplicationButton,
  applicationHref,
  useApplicationTitle,
} from '../../../../parts/application-button';
import { ApplicationJobDialog } from './application-job-dialog';

/** An application starts in another tab, and its job may start or end at any time. */
const REFRESH_MS = 3_000;

type Application = QueryData['applications'][number];

/** The ways into a DRVM besides the portal: its applications, any port, and SSH. */
export default function ApplicationsDialog({
  drvm,
  name,
  hasQueue,
  onClose,
}: {
  drvm: string;
  name: string;
  hasQueue: boolean;
  onClose: () => void;
}) {
  const t = useTranslations('applications');
  const titleOf = useApplicationTitle();
  const [port, setPort] = useInputState('');
  const [stopping, setStopping] = useState<Application | null>(null);
  const [queueing, setQueueing] = useState<Application | null>(null);
  const { data, error, refresh } = usePolledQuery(
    { query: ApplicationsQuery, variables: { drvm } },
    REFRESH_MS,
  );
  const [, stop] = useMutation(StopApplicationMutation);
  const sshPort = usePolledQuery({ query: SshQuery }).data?.sshServer.port;
  if (stopping)
    return (
      <ConfirmDialog
        title={t('stopThis', { name: stopping.title })}
        what={t('stopWhat')}
        does={t('stop')}
        act={() => stop({ drvm, application: stopping.name })}
        onClose={() => {
          setStopping(null);
          refresh();
        }}
      />
    );
  if (queueing)
    return <ApplicationJobDialog drvm={drvm} application={queueing} onClose={() => setQueueing(null)} />;
  return (
    <Dialog title={t('title')} onClose={onClose}>
      <Form onSubmit={() => window.open(applicationHref(drvm, port), '_blank', 'noopener')}>
        {!data && <Awaited error={error} onRetry={refresh} height={88} />}
        {data?.applications.map((application) => {
          const { state, job, isOutdated } = application;
          const title = titleOf(application.name, application.title);
          return (
            <Group key={application.name} gap="xs">
              <ApplicationButton drvm={drvm} application={application.name} title={title} />
              <Text size="sm" c="dimmed" flex="1 0 auto">
                {job ? (
                  <Anchor component={Link} href={jobHref({ id: drvm, name }, job)} inherit>
                    {t(state === 'queued' ? 'job.waits' : 'job.runs', { job })}
                  </Anchor>
                ) : (
                  state === 'running' && t('running')
                )}
              </Text>
              {hasQueue && (state === 'stopped' || state === 'unknown') && (
                <Button
                  variant="subtle"
                  aria-label={t('job.title', { name: title })}
                  onClick={() => setQueueing({ ...application, title })}
                >
                  {t('job.open')}
                </Button>
              )}
              {state !== 'stopped' && (
                <Button
                  variant="subtle"
                  aria-label={t('stopThis', { name: title })}
                  onClick={() => setStopping({ ...application, title })}
                >
                  {t('stop')}
                </Button>
              )}
              {isOutdated && (
                <Text size="sm" w="100%" role="status">
                  {t('outdated', { name: title })}
                </Text>
              )}
            </Group>
          );
        })}
        <Group align="flex-end">
          <TextInput
            label={t('port')}
            type="number"
            min={1}
            max={65_535}
            flex={1}
            value={port}
            onChange={setPort}
            required
          />
          <Button type="submit" variant="default">
            {t('open')}
          </Button>
        </Group>
        {sshPort && (
          <div>
            <Text size="sm">{t('ssh')}</Text>
            <SshCommand port={sshPort} drvm={name} />
          </div>
        )}
      </Form>
    </Dialog>
  );
}
