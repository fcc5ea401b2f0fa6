'use client';
import { Alert, Anchor, Button, Group, Modal, PasswordInput, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { setCsrfToken } from '@/graphql/connection';
import { LoginMutation } from '@/graphql/session';
import { errorCode, said } from '@/parts/errors';
import { Form } from '@/parts/form';

/** Over the page, which stays as it is: what was typed there can be sent afterwards. */
export function SignInAgain({ name, onDone }: { name: string; onDone: () => void }) {
  const t = useTranslations('session');
  const tLogin = useTranslations('login');
  const [password, setPassword] = useState('');
  const [{ error, fetching }, login] = useMutation(LoginMutation);
  const submit = async () => {
    const { data } = await login({ name, password });
    if (!data) return;
    setCsrfToken(data.login.csrfToken ?? null);
    onDone();
  };
  return (
    <Modal opened withCloseButton={false} onClose={() => undefined} title={t('ended')} zIndex={1000}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('endedHint')}</Text>
        <input type="hidden" autoComplete="username" value={name} readOnly />
        <PasswordInput
          label={t('password', { name })}
          value={password}
          onChange={(event) => setPassword(event.currentTarget.value)}
          autoComplete="current-password"
          required
          data-autofocus
        />
        {error && (
          <Alert color="red" role="alert">
            {errorCode(error) === 'NotAuthenticated' ? tLogin('wrong') : said(error).message}
          </Alert>
        )}
        <Group justify="space-between">
          <Anchor href={`${BASE_PATH}/login`} size="sm">
            {t('other')}
          </Anchor>
          <Button type="submit" loading={fetching}>
            {t('signIn')}
          </Button>
        </Group>
      </Form>
    </Modal>
  );
}
