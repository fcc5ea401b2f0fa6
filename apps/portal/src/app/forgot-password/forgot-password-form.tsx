'use client';
import { Alert, Anchor, Button, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useLocale, useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { RequestPasswordResetMutation } from '@/graphql/account-links';
import { Form } from '@/parts/form';
import Link from '@/parts/link';
import { Refusal } from '@/parts/refusal';
import { EntryCard } from '@/session/entry-card';

export function ForgotPasswordForm() {
  const t = useTranslations('forgotPassword');
  const language = useLocale();
  const [name, setName] = useInputState('');
  const [{ data, error, fetching }, request] = useMutation(RequestPasswordResetMutation);
  return (
    <EntryCard title={t('title')} what={t('what')}>
      {data ? (
        <Alert color="teal">{t('sent')}</Alert>
      ) : (
        <Form onSubmit={() => request({ name, language })}>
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
          <Refusal error={error} />
          <Button type="submit" loading={fetching} size="md">
            {t('send')}
          </Button>
        </Form>
      )}
      <Anchor component={Link} href="/login" size="sm">
        {t('back')}
      </Anchor>
    </EntryCard>
  );
}
