'use client';
import { Button, Checkbox, PasswordInput, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { leaveFor } from '@/graphql/addresses';
import { ChangeUserMutation } from '@/graphql/departments';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { useViewer } from '@/session/session';

/** Another password for oneself. All sessions end with it, so that who had the old one is out. */
export function PasswordForm() {
  const t = useTranslations('account');
  const tLogin = useTranslations('login');
  const { name } = useViewer();
  const [present, setPresent] = useState('');
  const [next, setNext] = useState('');
  const [removeSshKeys, setRemoveSshKeys] = useState(false);
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const submit = async () => {
    const response = await change({
      name,
      input: { password: next, currentPassword: present, removeSshKeys },
    });
    if (!response.error) leaveFor('/login');
  };
  const seen = { visibilityToggleButtonProps: { 'aria-label': tLogin('showPassword') } };
  return (
    <Section title={t('password')}>
      <Form onSubmit={submit} maw={420} align="stretch">
        {/* Password managers keep the new one under this name. */}
        <input type="text" autoComplete="username" value={name} readOnly hidden />
        <PasswordInput
          label={t('presentPassword')}
          name="currentPassword"
          value={present}
          onChange={(event) => setPresent(event.currentTarget.value)}
          autoComplete="current-password"
          required
          {...seen}
        />
        <PasswordInput
          label={t('newPassword')}
          name="password"
          description={t('newPasswordHint')}
          value={next}
          onChange={(event) => setNext(event.currentTarget.value)}
          autoComplete="new-password"
          required
          {...seen}
        />
        <Text size="sm" c="dimmed">
          {t('passwordWhat')}
        </Text>
        <Checkbox
          label={t('removeSshKeys')}
          description={t('removeSshKeysHint')}
          checked={removeSshKeys}
          onChange={(event) => setRemoveSshKeys(event.currentTarget.checked)}
        />
        <Refusal error={error} />
        <Button type="submit" loading={fetching} style={{ alignSelf: 'start' }}>
          {t('changePassword')}
        </Button>
      </Form>
    </Section>
  );
}
