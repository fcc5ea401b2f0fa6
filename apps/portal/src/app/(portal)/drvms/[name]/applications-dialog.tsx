'use client';

import { Button, Group, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { SshCommand } from '@/parts/ssh-command';
import { usePolledQuery } from '@/parts/use-polled-query';
import { SshQuery, StopApplicationMutation } from '../../../../graphql/interactive';
import { APPLICATION_TITLES, ApplicationButton, applicationHref } from '../../../../parts/application-button';

/** The ways into a DRVM besides the portal: its applications, any port, and SSH. */
export function ApplicationsDialog({
  drvm,
  name,
  isRunning,
  onClose,
}: {
  drvm: string;
  name: string;
  isRunning: boolean;
  onClose: () => void;
}) {
  const t = useTranslations('applications');
  const [port, setPort] = useState('');
  const [stopping, setStopping] = useState<string | null>(null);
  const [, stop] = useMutation(StopApplicationMutation);
  const sshPort = usePolledQuery({ query: SshQuery }).data?.sshServer.port;
  if (stopping)
    return (
      <ConfirmDialog
        title={t('stopThis', { name: APPLICATION_TITLES[stopping]! })}
        what={t('stopWhat')}
        does={t('stop')}
        act={() => stop({ drvm, application: stopping })}
        onClose={() => setStopping(null)}
      />
    );
  return (
    <Dialog title={t('title')} onClose={onClose}>
      <Form onSubmit={() => window.open(applicationHref(drvm, port), '_blank', 'noopener')}>
        {Object.entries(APPLICATION_TITLES).map(([application, title]) => (
          <Group key={application} justify="space-between">
            <ApplicationButton drvm={drvm} application={application} />
            {isRunning && (
              <Button
                variant="subtle"
                aria-label={t('stopThis', { name: title })}
                onClick={() => setStopping(application)}
              >
                {t('stop')}
              </Button>
            )}
          </Group>
        ))}
        <Group align="flex-end">
          <TextInput
            label={t('port')}
            type="number"
            min={1}
            max={65_535}
            flex={1}
            value={port}
            onChange={(event) => setPort(event.currentTarget.value)}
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
