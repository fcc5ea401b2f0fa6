'use client';

import { Button, Code, Group, Text, Textarea } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { DangerButton } from '@/parts/buttons';
import { Form } from '@/parts/form';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { Table } from '@/parts/table';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { AddSshKeyMutation, RemoveSshKeyMutation, SshQuery } from '../../../graphql/interactive';

export function SshKeysPanel() {
  const t = useTranslations('sshKeys');
  const tAccount = useTranslations('account');
  const moment = useMoment();
  const { data, refresh } = usePolledQuery({ query: SshQuery });
  const [key, setKey] = useInputState('');
  const [removed, setRemoved] = useState<{ id: string; name: string } | null>(null);
  const [added, add] = useMutation(AddSshKeyMutation);
  const [, remove] = useMutation(RemoveSshKeyMutation);
  if (!data || (!data.sshServer.port && data.sshKeys.length === 0)) return null;
  const isPrivate = /PRIVATE KEY|^PuTTY-User-Key/.test(key);
  const submit = async () => {
    if (isPrivate || (await add({ key })).error) return;
    setKey('');
    refresh();
  };
  return (
    <Section title={t('title')}>
      <Form onSubmit={submit} gap="sm">
        {data.sshServer.port && (
          <Text size="sm" style={{ overflowWrap: 'anywhere' }}>
            <Code>{`ssh -p ${data.sshServer.port} DRVM@${location.hostname}`}</Code>{' '}
            {t('hostKey', { fingerprint: data.sshServer.fingerprint })}
          </Text>
        )}
        {data.sshKeys.length > 0 && (
          <Table heads={[tAccount('name'), t('fingerprint'), tAccount('lastUsed'), tAccount('actions')]}>
            {data.sshKeys.map(({ id, name, fingerprint, lastUsedAt }) => (
              <tr key={id}>
                <th scope="row">{name}</th>
                <td>{fingerprint}</td>
                <td className="numeric">{lastUsedAt ? moment(lastUsedAt) : tAccount('never')}</td>
                <td>
                  <DangerButton label={t('removeThis', { name })} onClick={() => setRemoved({ id, name })}>
                    {t('remove')}
                  </DangerButton>
                </td>
              </tr>
            ))}
          </Table>
        )}
        <Textarea
          label={t('key')}
          description={t('keyHint')}
          error={isPrivate && t('private')}
          spellCheck={false}
          value={key}
          onChange={setKey}
          required
        />
        <Refusal error={added.error} />
        <Group>
          <Button type="submit" variant="default" loading={added.fetching}>
            {t('add')}
          </Button>
        </Group>
      </Form>
      {removed && (
        <ConfirmDialog
          title={t('removeThis', removed)}
          what={t('removeWhat')}
          does={t('remove')}
          act={() => remove({ id: removed.id })}
          onClose={() => setRemoved(null)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}
