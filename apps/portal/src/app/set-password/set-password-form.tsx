'use client';
import { Anchor, Button, Loader, PasswordInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useState, useSyncExternalStore } from 'react';
import { useMutation, useQuery } from 'urql';
import { AccountLinkQuery, UseAccountLinkMutation } from '@/graphql/account-links';
import { LoginMutation } from '@/graphql/session';
import { Form } from '@/parts/form';
import Link from '@/parts/link';
import { Refusal } from '@/parts/refusal';
import { EntryCard } from '@/session/entry-card';
import { JoinWithAccount } from './join-with-account';

const MIN_PASSWORD_LENGTH = 10;

function onHashChange(listener: () => void): () => void {
  addEventListener('hashchange', listener);
  return () => removeEventListener('hashchange', listener);
}

/** Where invitation and reset links lead. The token is the URL's fragment, which only the browser sees. */
export function SetPasswordForm() {
  const t = useTranslations('setPassword');
  const token = useSyncExternalStore(
    onHashChange,
    () => location.hash.slice(1),
    () => null,
  );
  // Using the link would refetch it, and show it as used while the user is being signed in.
  const [submitted, setSubmitted] = useState<string | null>(null);
  const [{ data, error }] = useQuery({
    query: AccountLinkQuery,
    variables: { token: token ?? '' },
    pause: token === null || token === submitted,
  });
  if (token !== null && data)
    return (
      <NewPassword key={token} token={token} onSubmit={() => setSubmitted(token)} {...data.accountLink} />
    );
  return (
    <EntryCard title={t('title')}>
      {error ? <Refusal error={error} /> : <Loader mx="auto" />}
      <Anchor component={Link} href="/login" size="sm">
        {t('toSignIn')}
      </Anchor>
    </EntryCard>
  );
}

function NewPassword({
  token,
  user,
  purpose,
  course,
  onSubmit,
}: {
  token: string;
  user: string;
  purpose: string;
  course?: string | null;
  onSubmit: () => void;
}) {
  const t = useTranslations('setPassword');
  const tAccount = useTranslations('account');
  const tLogin = useTranslations('login');
  const router = useRouter();
  const [password, setPassword] = useInputState('');
  const [{ data, error, fetching }, redeem] = useMutation(UseAccountLinkMutation);
  const [, login] = useMutation(LoginMutation);
  const submit = async () => {
    onSubmit();
    if ((await redeem({ token, password })).error) return;
    // With a second factor, the sign-in page takes over.
    const signedIn = await login({ name: user, password });
    router.replace(signedIn.error ? `/login?name=${encodeURIComponent(user)}` : '/');
  };
  return (
    <EntryCard
      title={t(purpose === 'invitation' ? 'welcome' : 'title')}
      what={`${course ? `${t('course', { name: course })} ` : ''}${t('what', { name: user })}${purpose === 'invitation' ? '' : ` ${t('revokes')}`}`}
    >
      <Form onSubmit={submit}>
        <input type="text" autoComplete="username" value={user} readOnly hidden />
        <PasswordInput
          label={tAccount('newPassword')}
          name="password"
          description={tAccount('newPasswordHint')}
          value={password}
          onChange={setPassword}
          minLength={MIN_PASSWORD_LENGTH}
          autoComplete="new-password"
          visibilityToggleButtonProps={{ 'aria-label': tLogin('showPassword') }}
          required
          autoFocus
        />
        <Refusal error={error} />
        <Button type="submit" loading={fetching || Boolean(data)} size="md">
          {t('save')}
        </Button>
      </Form>
      {purpose === 'invitation' && <JoinWithAccount token={token} />}
    </EntryCard>
  );
}
