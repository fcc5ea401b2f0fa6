'use client';
import { Button, Checkbox, PasswordInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { leaveFor } from '@/graphql/addresses';
import { ChangeUserMutation } from '@/graphql/departments';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { useViewer } from '@/session/session';

/** Another password for oneself. All sessions end with it, so that who had the old one is out. */
export function PasswordForm() {
  const t = useTranslations('account');
  const tLogin = useTranslations('login');
  const { name } = useViewer();
  const [present, setPresent] = useInputState('');
  const [next, setNext] = useInputState('');
  const [removeSshKeys, setRemoveSshKeys] = useInputState(false);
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
          onChange={setPresent}
          autoComplete="current-password"
          required
          {...seen}
        />
        <PasswordInput
          label={t('newPassword')}
          name="password"
          description={t('newPasswordHint')}
          value={next}
          onChange={setNext}
          autoComplete="new-password"
          required
          {...seen}
        />
        <Note>{t('passwordWhat')}</Note>
        <Checkbox
          label={t('removeSshKeys')}
          description={t('removeSshKeysHint')}
          checked={removeSshKeys}
          onChange={setRemoveSshKeys}
        />
        <Refusal error={error} />
        <Button type="submit" loading={fetching} style={{ alignSelf: 'start' }}>
          {t('changePassword')}
        </Button>
      </Form>
    </Section>
  );
}
