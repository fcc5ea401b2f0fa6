'use client';
import { Alert, Button, Center, Group, Paper, PasswordInput, Text, TextInput, Title } from '@mantine/core';
import { useRouter, useSearchParams } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { setCsrfToken } from '@/graphql/connection';
import { IdentityProviderQuery, LoginMutation } from '@/graphql/session';
import { said } from '@/parts/errors';
import { Form } from '@/parts/form';
import { Logo } from '@/shell/logo';
import { Preferences } from '@/shell/preferences';
import { safePath } from './safe-path';

export function LoginForm() {
  const t = useTranslations('login');
  const router = useRouter();
  const asked = useSearchParams();
  const next = safePath(asked.get('next'));
  const refused = asked.get('refused');
  const [{ data: ways }] = useQuery({ query: IdentityProviderQuery });
  const [name, setName] = useState('');
  const [password, setPassword] = useState('');
  const [{ error, fetching }, login] = useMutation(LoginMutation);
  const failure = error ? said(error) : null;

  const submit = async () => {
    const { data } = await login({ name: name.trim(), password });
    if (!data) return;
    setCsrfToken(data.login.csrfToken ?? null);
    router.replace(next);
  };

  return (
    <Center mih="100vh" p="md" component="main">
      <Paper className="card" radius="lg" p={{ base: 'lg', sm: 36 }} w="100%" maw={420} shadow="sm">
        <Form onSubmit={submit} gap="md">
          <Group justify="space-between">
            <Logo />
            <Preferences />
          </Group>
          <div>
            <Title order={1} fz={24}>
              {t('title')}
            </Title>
            <Text c="dimmed" size="sm" mt={4}>
              {t('what')}
            </Text>
          </div>
          <TextInput
            label={t('name')}
            value={name}
            onChange={(event) => setName(event.currentTarget.value)}
            autoComplete="username"
            autoCapitalize="none"
            spellCheck={false}
            required
            autoFocus
          />
          <PasswordInput
            label={t('password')}
            value={password}
            onChange={(event) => setPassword(event.currentTarget.value)}
            autoComplete="current-password"
            visibilityToggleButtonProps={{ 'aria-label': t('showPassword') }}
            required
          />
          {refused && !failure && (
            <Alert color="red" role="alert">
              {t(t.has(`refused.${refused}`) ? `refused.${refused}` : 'refused.failed')}
            </Alert>
          )}
          {failure && (
            <Alert color="red" role="alert">
              {failure.code === 'NotAuthenticated' ? t('wrong') : failure.message} {failure.hint}
            </Alert>
          )}
          <Button type="submit" loading={fetching} fullWidth size="md">
            {t('signIn')}
          </Button>
          {ways?.identityProvider && (
            <Button
              component="a"
              href={`${BASE_PATH}/api/v1/auth/oidc?next=${encodeURIComponent(next)}`}
              variant="default"
              fullWidth
              size="md"
            >
              {t('signInBy', { provider: ways.identityProvider })}
            </Button>
          )}
          <Text size="xs" c="dimmed">
            {t('firstTime')}
          </Text>
        </Form>
      </Paper>
    </Center>
  );
}
