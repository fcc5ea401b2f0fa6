'use client';
import { Alert, Anchor, Button, PasswordInput, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useRouter, useSearchParams } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useQuery } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { IdentityProviderQuery } from '@/graphql/session';
import Link from '@/parts/link';
import { Detail } from '@/parts/small';
import { EntryCard } from '@/session/entry-card';
import { SignInForm } from '@/session/sign-in-form';
import { safePath } from './safe-path';

export function LoginForm() {
  const t = useTranslations('login');
  const router = useRouter();
  const asked = useSearchParams();
  const next = safePath(asked.get('next'));
  const refused = asked.get('refused');
  const [{ data: ways }] = useQuery({ query: IdentityProviderQuery });
  const [name, setName] = useInputState(asked.get('name') ?? '');
  const [password, setPassword] = useInputState('');

  const buttons = (isSending: boolean) => (
    <>
      <Button type="submit" loading={isSending} fullWidth size="md">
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
      {ways?.offersPasswordReset && (
        <Anchor component={Link} href="/forgot-password" size="sm">
          {t('forgot')}
        </Anchor>
      )}
      <Detail>{t('firstTime')}</Detail>
    </>
  );
  return (
    <EntryCard title={t('title')} what={t('what')}>
      <SignInForm
        name={name.trim()}
        password={password}
        buttons={buttons}
        onDone={() => router.replace(next)}
      >
        <TextInput
          label={t('name')}
          value={name}
          onChange={setName}
          autoComplete="username"
          autoCapitalize="none"
          spellCheck={false}
          required
          autoFocus
        />
        <PasswordInput
          label={t('password')}
          value={password}
          onChange={setPassword}
          autoComplete="current-password"
          visibilityToggleButtonProps={{ 'aria-label': t('showPassword') }}
          required
        />
        {refused && password === '' && (
          <Alert color="red" role="alert">
            {t(t.has(`refused.${refused}`) ? `refused.${refused}` : 'refused.failed')}
          </Alert>
        )}
      </SignInForm>
    </EntryCard>
  );
}
