'use client';
import { Anchor, Button, Group, Modal, PasswordInput, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { BASE_PATH } from '@/graphql/addresses';
import { SignInForm } from './sign-in-form';

/** Over the page, which stays as it is: what was typed there can be sent afterwards. */
export default function SignInAgain({ name, onDone }: { name: string; onDone: () => void }) {
  const t = useTranslations('session');
  const [password, setPassword] = useInputState('');
  const buttons = (isSending: boolean) => (
    <Group justify="space-between">
      <Anchor href={`${BASE_PATH}/login`} size="sm">
        {t('other')}
      </Anchor>
      <Button type="submit" loading={isSending}>
        {t('signIn')}
      </Button>
    </Group>
  );
  return (
    <Modal opened withCloseButton={false} onClose={() => undefined} title={t('ended')} zIndex={1000}>
      <SignInForm name={name} password={password} buttons={buttons} onDone={onDone}>
        <Text size="sm">{t('endedHint')}</Text>
        <input type="hidden" autoComplete="username" value={name} readOnly />
        <PasswordInput
          label={t('password', { name })}
          value={password}
          onChange={setPassword}
          autoComplete="current-password"
          required
          data-autofocus
        />
      </SignInForm>
    </Modal>
  );
}
