'use client';
import { Alert } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import { setCsrfToken } from '@/graphql/connection';
import { LoginMutation } from '@/graphql/session';
import { errorCode } from '@/parts/errors';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { CodeField } from './code-field';

const TotpSetup = dynamic(() => import('./totp-setup'), { ssr: false });

/** Signs in with what was typed into `children`. It asks for a one-time code, or has one set up, when the API needs that. */
export function SignInForm({
  name,
  password,
  children,
  buttons,
  onDone,
}: {
  name: string;
  password: string;
  children: ReactNode;
  buttons: (isSending: boolean) => ReactNode;
  onDone: () => void;
}) {
  const t = useTranslations('totp');
  const [asked, setAsked] = useState<{ name: string; step: 'code' | 'setup' } | null>(null);
  const step = asked?.name === name ? asked.step : null;
  const [code, setCode] = useState('');
  const [{ error, fetching }, login] = useMutation(LoginMutation);
  const submit = async () => {
    const response = await login({ name, password, code: step === 'code' ? code : null });
    const failure = response.error && errorCode(response.error);
    if (failure === 'CodeRequired') setAsked({ name, step: 'code' });
    if (failure === 'TotpSetupRequired') setAsked({ name, step: 'setup' });
    if (!response.data) return;
    setCsrfToken(response.data.login.csrfToken ?? null);
    onDone();
  };
  if (step === 'setup')
    return (
      <TotpSetup
        name={name}
        knownPassword={password}
        lead={t('required')}
        onClose={() => setAsked(null)}
        onDone={() => setAsked({ name, step: 'code' })}
      />
    );
  return (
    <Form onSubmit={submit} gap="md">
      {children}
      {step === 'code' && <CodeField value={code} onChange={setCode} />}
      <SignInRefusal error={error} />
      {buttons(fetching)}
    </Form>
  );
}

function SignInRefusal({ error }: { error: CombinedError | undefined }) {
  const t = useTranslations('login');
  const code = error && errorCode(error);
  // The next step handles these.
  if (code === 'CodeRequired' || code === 'TotpSetupRequired') return null;
  if (code !== 'NotAuthenticated') return <Refusal error={error} />;
  return (
    <Alert color="red" role="alert">
      {t('wrong')}
    </Alert>
  );
}
