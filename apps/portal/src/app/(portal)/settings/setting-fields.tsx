import { NativeSelect, PasswordInput, SimpleGrid, Stack, Switch, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ChangeEvent, useState } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import { QuantityInput } from '@/parts/quantity-input';
import { AddressFields } from './address-fields';
import { ApplicationFields } from './application-fields';
import { DirectoryFields } from './directory-fields';
import { GroupRules } from './group-rules';
import type { Provider, Rate, Setting, Smtp } from './kinds';

const FIRST_RATE: Rate = { perSecond: 500, burst: 5_000 };
const FIRST_PROVIDER: Provider = { issuer: '', clientId: '', label: '' };
const FIRST_SMTP: Smtp = { host: '', port: 587, requireTls: true, from: '' };

/** The fields of a value, by what it is. */
export function SettingFields({
  setting,
  onChange,
}: {
  setting: Setting;
  onChange: (setting: Setting) => void;
}) {
  const t = useTranslations('settings');
  switch (setting.kind) {
    case 'number':
      return (
        <QuantityInput
          kind="number"
          required
          withAsterisk={false}
          label={t('value')}
          value={setting.value}
          onChange={(value) => onChange({ kind: 'number', value: Number(value) })}
          min={0}
          data-autofocus
        />
      );
    case 'url':
      return (
        <TextInput
          label={t('value')}
          type="url"
          placeholder={`${location.origin}${BASE_PATH}`}
          value={setting.value ?? ''}
          onChange={(event) => onChange({ kind: 'url', value: event.currentTarget.value || null })}
          data-autofocus
        />
      );
    case 'text':
      return (
        <Textarea
          label={t('value')}
          rows={3}
          value={setting.value ?? ''}
          onChange={(event) => onChange({ kind: 'text', value: event.currentTarget.value || null })}
          data-autofocus
        />
      );
    case 'list':
      return <ListField items={setting.value} onChange={(value) => onChange({ kind: 'list', value })} />;
    case 'dvos':
      return (
        <NativeSelect
          label={t('value')}
          data={['linux', 'mol']}
          value={setting.value}
          onChange={(event) => onChange({ kind: 'dvos', value: event.currentTarget.value })}
          data-autofocus
        />
      );
    case 'switch':
      return (
        <Switch
          label={t(setting.value ? 'yes' : 'no')}
          checked={setting.value}
          onChange={(event) => onChange({ kind: 'switch', value: event.currentTarget.checked })}
          data-autofocus
        />
      );
    case 'rate':
      return <RateFields rate={setting.value} onChange={(value) => onChange({ kind: 'rate', value })} />;
    case 'smtp':
      return (
        <SmtpFields
          smtp={setting.value}
          hasPassword={setting.hasPassword}
          onChange={(value) => onChange({ ...setting, value })}
        />
      );
    case 'provider':
      return (
        <ProviderFields
          provider={setting.value}
          hasSecret={setting.hasSecret}
          onChange={(value) => onChange({ ...setting, value })}
        />
      );
    case 'directory':
      return (
        <DirectoryFields directory={setting.value} onChange={(value) => onChange({ ...setting, value })} />
      );
    case 'applications':
      return (
        <ApplicationFields
          applications={setting.value}
          onChange={(value) => onChange({ ...setting, value })}
        />
      );
    case 'addresses':
      return <AddressFields range={setting.value} onChange={(value) => onChange({ ...setting, value })} />;
    case 'json':
      return <JsonField value={setting.value} onChange={(value) => onChange({ kind: 'json', value })} />;
  }
}

function RateFields({ rate, onChange }: { rate: Rate | null; onChange: (rate: Rate | null) => void }) {
  const t = useTranslations('settings');
  return (
    <Stack>
      <Switch
        label={t('isLimited')}
        checked={rate !== null}
        onChange={(event) => onChange(event.currentTarget.checked ? FIRST_RATE : null)}
      />
      {rate && (
        <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
          <QuantityInput
            kind="number"
            required
            withAsterisk={false}
            label={t('perSecond')}
            value={rate.perSecond}
            onChange={(value) => onChange({ ...rate, perSecond: Number(value) })}
            min={0}
          />
          <QuantityInput
            kind="whole"
            required
            withAsterisk={false}
            label={t('burst')}
            value={rate.burst}
            onChange={(value) => onChange({ ...rate, burst: Number(value) })}
            min={1}
          />
        </SimpleGrid>
      )}
    </Stack>
  );
}

/** A standard port follows the switch; any other stays. */
function withImplicitTls(smtp: Smtp, secure: boolean): Smtp {
  const [from, to] = secure ? [587, 465] : [465, 587];
  return { ...smtp, secure, port: smtp.port === from ? to : smtp.port };
}

/** The password is typed again with whatever else is changed: the one that is kept is not known here. */
function SmtpFields({
  smtp,
  hasPassword,
  onChange,
}: {
  smtp: Smtp | null;
  hasPassword: boolean;
  onChange: (smtp: Smtp | null) => void;
}) {
  const t = useTranslations('settings');
  const [known] = useState(smtp);
  const usesOAuth = smtp?.tokenUrl !== undefined;
  const unset = { password: undefined, clientId: undefined, clientSecret: undefined, scope: undefined };
  const field = (
    name: 'host' | 'from' | 'user' | 'password' | 'tokenUrl' | 'clientId' | 'clientSecret' | 'scope',
    empty?: string,
  ) => ({
    label: t(`smtp.${name}`),
    value: smtp?.[name] ?? '',
    onChange: (event: ChangeEvent<HTMLInputElement>) =>
      onChange({ ...smtp!, [name]: event.currentTarget.value || empty }),
  });
  return (
    <Stack>
      <Switch
        label={t('smtp.isUsed')}
        checked={smtp !== null}
        onChange={(event) => onChange(event.currentTarget.checked ? (known ?? FIRST_SMTP) : null)}
      />
      {smtp && (
        <>
          <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
            <TextInput required {...field('host', '')} />
            <QuantityInput
              kind="whole"
              required
              withAsterisk={false}
              label={t('smtp.port')}
              value={smtp.port ?? ''}
              onChange={(value) => onChange({ ...smtp, port: Number(value) })}
              min={1}
              max={65_535}
            />
          </SimpleGrid>
          <TextInput required type="email" {...field('from', '')} />
          <Switch
            label={t('smtp.usesOAuth')}
            checked={usesOAuth}
            onChange={(event) =>
              onChange({ ...smtp, ...unset, tokenUrl: event.currentTarget.checked ? '' : undefined })
            }
          />
          {usesOAuth && (
            <>
              <TextInput
                required
                type="url"
                description={t('smtp.tokenUrlHint')}
                {...field('tokenUrl', '')}
              />
              <TextInput required {...field('clientId')} />
              <TextInput description={t('smtp.scopeHint')} {...field('scope')} />
            </>
          )}
          <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
            <TextInput autoComplete="off" required={usesOAuth} {...field('user')} />
            <PasswordInput
              autoComplete="off"
              required={usesOAuth || (hasPassword && smtp.user !== undefined)}
              {...field(usesOAuth ? 'clientSecret' : 'password')}
              visibilityToggleButtonProps={{ 'aria-label': t('smtp.showPassword') }}
            />
          </SimpleGrid>
          <Switch
            label={t('smtp.secure')}
            checked={smtp.secure ?? false}
            onChange={(event) => onChange(withImplicitTls(smtp, event.currentTarget.checked))}
          />
          {!smtp.secure && (
            <Switch
              label={t('smtp.requireTls')}
              checked={smtp.requireTls ?? false}
              onChange={(event) => onChange({ ...smtp, requireTls: event.currentTarget.checked })}
            />
          )}
        </>
      )}
    </Stack>
  );
}

/** The secret is typed again with whatever else is changed. */
function ProviderFields({
  provider,
  hasSecret,
  onChange,
}: {
  provider: Provider | null;
  hasSecret: boolean;
  onChange: (provider: Provider | null) => void;
}) {
  const t = useTranslations('settings');
  const [known] = useState(provider);
  const field = (
    name: 'issuer' | 'clientId' | 'label' | 'claim' | 'newcomersTo' | 'scopes' | 'groupsClaim',
    isRequired = false,
  ) => (
    <TextInput
      label={t(`provider.${name}`)}
      description={t.has(`provider.${name}Hint`) ? t(`provider.${name}Hint`) : undefined}
      required={isRequired}
      value={provider?.[name] ?? ''}
      onChange={(event) => onChange({ ...provider!, [name]: event.currentTarget.value || undefined })}
    />
  );
  return (
    <Stack>
      <Switch
        label={t('provider.isUsed')}
        checked={provider !== null}
        onChange={(event) => onChange(event.currentTarget.checked ? (known ?? FIRST_PROVIDER) : null)}
      />
      {provider && (
        <>
          {field('label', true)}
          {field('issuer', true)}
          {field('clientId', true)}
          <PasswordInput
            label={t('provider.clientSecret')}
            autoComplete="off"
            required={hasSecret}
            value={provider.clientSecret ?? ''}
            onChange={(event) =>
              onChange({ ...provider, clientSecret: event.currentTarget.value || undefined })
            }
            visibilityToggleButtonProps={{ 'aria-label': t('smtp.showPassword') }}
          />
          <NativeSelect
            label={t('provider.clientAuth')}
            data={[
              { value: 'auto', label: t('provider.automatic') },
              'client_secret_basic',
              'client_secret_post',
            ]}
            value={provider.clientAuth ?? 'auto'}
            onChange={(event) => onChange({ ...provider, clientAuth: event.currentTarget.value })}
          />
          {field('claim')}
          {field('newcomersTo')}
          {field('scopes')}
          {field('groupsClaim')}
          <GroupRules
            rules={provider.groups ?? []}
            onChange={(groups) => onChange({ ...provider, groups })}
          />
          <TextInput
            label={t('provider.redirect')}
            description={t('provider.redirectHint')}
            readOnly
            value={`${location.origin}${BASE_PATH}/api/v1/auth/oidc/callback`}
          />
        </>
      )}
    </Stack>
  );
}

function ListField({ items, onChange }: { items: string[]; onChange: (items: string[]) => void }) {
  const t = useTranslations('settings');
  return (
    <Textarea
      label={t('value')}
      description={t('onePerLine')}
      rows={5}
      defaultValue={items.join('\n')}
      onChange={(event) => onChange(event.currentTarget.value.split(/[\s,]+/).filter(Boolean))}
      data-autofocus
    />
  );
}

function JsonField({ value, onChange }: { value: unknown; onChange: (value: unknown) => void }) {
  const t = useTranslations('settings');
  const [error, setError] = useState('');
  return (
    <Textarea
      label={t('value')}
      error={error}
      rows={8}
      styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
      defaultValue={JSON.stringify(value, null, 2)}
      onChange={({ currentTarget: field }) => {
        try {
          onChange(JSON.parse(field.value));
          field.setCustomValidity('');
        } catch {
          // The form would otherwise save the last value that was valid.
          field.setCustomValidity(t('notJson'));
        }
        setError(field.validationMessage);
      }}
    />
  );
}
