import { Checkbox, PasswordInput, Stack, Switch, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { GroupRules } from './group-rules';
import type { Directory } from './kinds';

const FIRST_DIRECTORY: Directory = { url: '', peopleBase: '' };

/** The password is typed again with whatever else is changed. */
export function DirectoryFields({
  directory,
  onChange,
}: {
  directory: Directory | null;
  onChange: (directory: Directory | null) => void;
}): ReactNode {
  const t = useTranslations('settings.directory');
  const tSmtp = useTranslations('settings.smtp');
  const [known] = useState(directory);
  const text = (name: Exclude<keyof Directory, 'groups' | 'givesSiteAccounts'>) => ({
    label: t(name),
    description: t.has(`${name}Hint`) ? t(`${name}Hint`) : undefined,
    value: directory?.[name] ?? '',
    onChange: (event: { currentTarget: { value: string } }) =>
      onChange({ ...directory!, [name]: event.currentTarget.value || undefined }),
  });
  return (
    <Stack>
      <Switch
        label={t('isUsed')}
        checked={directory !== null}
        onChange={(event) => onChange(event.currentTarget.checked ? (known ?? FIRST_DIRECTORY) : null)}
      />
      {directory && (
        <>
          <TextInput required {...text('url')} />
          <Textarea rows={3} spellCheck={false} {...text('caCertificate')} />
          <TextInput autoComplete="off" {...text('bindDn')} />
          <PasswordInput
            autoComplete="off"
            required={directory.bindDn !== undefined}
            visibilityToggleButtonProps={{ 'aria-label': tSmtp('showPassword') }}
            {...text('bindPassword')}
          />
          <TextInput required {...text('peopleBase')} />
          <TextInput {...text('nameAttribute')} />
          <TextInput {...text('groupsBase')} />
          <TextInput {...text('newcomersTo')} />
          <Checkbox
            label={t('givesSiteAccounts')}
            description={t('givesSiteAccountsHint')}
            checked={directory.givesSiteAccounts ?? false}
            onChange={(event) => onChange({ ...directory, givesSiteAccounts: event.currentTarget.checked })}
          />
          <TextInput {...text('accountDomain')} />
          <GroupRules
            rules={directory.groups ?? []}
            onChange={(groups) => onChange({ ...directory, groups })}
          />
        </>
      )}
    </Stack>
  );
}
