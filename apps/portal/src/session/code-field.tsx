import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';

export function CodeField({
  value,
  onChange,
  takesRecoveryCode = true,
}: {
  value: string;
  onChange: (code: string) => void;
  takesRecoveryCode?: boolean;
}) {
  const t = useTranslations('totp');
  return (
    <TextInput
      label={t('code')}
      description={t(takesRecoveryCode ? 'codeOrRecovery' : 'codeHint')}
      value={value}
      onChange={(event) => onChange(event.currentTarget.value)}
      autoComplete="one-time-code"
      autoCapitalize="none"
      spellCheck={false}
      required
      autoFocus
      data-autofocus
    />
  );
}
