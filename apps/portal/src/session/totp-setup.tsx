'use client';
import { Center, Code, PasswordInput, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { encode } from 'uqr';
import { useMutation } from 'urql';
import { EnableTotpMutation, SetUpTotpMutation } from '@/graphql/totp';
import { errorCode } from '@/parts/errors';
import { Form, FormEnd } from '@/parts/form';
import { ShownOnce } from '@/parts/shown-once';
import { CodeField } from './code-field';

/** The password, then the secret with a first code, then the recovery codes. */
export default function TotpSetup({
  name,
  knownPassword,
  lead,
  onClose,
  onDone,
}: {
  name: string;
  knownPassword?: string;
  lead: string;
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('totp');
  const tLogin = useTranslations('login');
  const [password, setPassword] = useInputState(knownPassword ?? '');
  const [code, setCode] = useState('');
  const [setup, setUp] = useMutation(SetUpTotpMutation);
  const [enabled, enable] = useMutation(EnableTotpMutation);
  if (enabled.data) return <RecoveryCodes codes={enabled.data.enableTotp} onDone={onDone} />;
  if (!setup.data)
    return (
      <Form onSubmit={() => setUp({ name, password })}>
        <Text size="sm">{lead}</Text>
        {knownPassword === undefined && (
          <PasswordInput
            label={tLogin('password')}
            value={password}
            onChange={setPassword}
            error={setup.error && errorCode(setup.error) === 'NotAuthenticated' && t('wrongPassword')}
            autoComplete="current-password"
            visibilityToggleButtonProps={{ 'aria-label': tLogin('showPassword') }}
            required
            data-autofocus
          />
        )}
        <FormEnd error={setup.error} does={t('continue')} isSending={setup.fetching} onClose={onClose} />
      </Form>
    );
  const { secret, uri } = setup.data.setUpTotp;
  return (
    <Form onSubmit={() => enable({ name, password, code })}>
      <Text size="sm">{t('scan')}</Text>
      <Center>
        <QrCode text={uri} label={t('qrCode')} />
      </Center>
      <Code ta="center" data-testid="totp-secret">
        {secret.replace(/(.{4})(?=.)/g, '$1 ')}
      </Code>
      <CodeField value={code} onChange={setCode} takesRecoveryCode={false} />
      <FormEnd error={enabled.error} does={t('turnOn')} isSending={enabled.fetching} onClose={onClose} />
    </Form>
  );
}

export function RecoveryCodes({ codes, onDone }: { codes: readonly string[]; onDone: () => void }) {
  const t = useTranslations('totp');
  return (
    <ShownOnce
      title={t('recoveryCodes')}
      what={t('recoveryCodesWhat')}
      secret={codes.join('\n')}
      onDone={onDone}
    />
  );
}

/** Black on white in both themes, as scanners expect. */
function QrCode({ text, label }: { text: string; label: string }) {
  const { size, data } = encode(text, { border: 4 });
  const modules = data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')));
  return (
    <svg
      role="img"
      aria-label={label}
      viewBox={`0 0 ${size} ${size}`}
      width={200}
      height={200}
      shapeRendering="crispEdges"
    >
      <rect width={size} height={size} fill="#fff" />
      <path d={modules.join('')} fill="#000" />
    </svg>
  );
}
