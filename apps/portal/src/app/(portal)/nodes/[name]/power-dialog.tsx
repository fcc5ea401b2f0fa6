'use client';
import { Checkbox, NativeSelect, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { SetNodePowerMutation } from '@/graphql/node-settings';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { editsOf } from '@/parts/use-edits';
import { splitWords } from '../../drvms/[name]/split-words';

/** The settings that have a field. The others keep their values. */
const DRIVERS: Record<string, readonly string[]> = {
  none: [],
  wol: ['mac', 'broadcast', 'port'],
  ipmi: ['host', 'port', 'user', 'cipherSuite'],
  redfish: ['host', 'port', 'user', 'system', 'pin'],
  command: ['on', 'off', 'status'],
};
const NUMBERS = ['port', 'cipherSuite'];

const asText = (value: unknown): string =>
  Array.isArray(value)
    ? value.map((word) => (/^[\w./=:@-]+$/.test(word) ? word : `'${word}'`)).join(' ')
    : String(value ?? '');

export function PowerDialog({
  node,
  settings: { nodePower },
  onClose,
}: {
  node: string;
  settings: Gql.NodeSettingsQuery;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('nodeSettings.power');
  const [driver, setDriver] = useInputState(nodePower.driver);
  const [, save] = useMutation(SetNodePowerMutation);
  const isSame = driver === nodePower.driver;
  const current: Record<string, unknown> = isSame ? JSON.parse(nodePower.settings) : {};
  const fields = DRIVERS[driver] ?? [];
  const act = ({ text, raw, isChecked }: FormValues) => {
    const settingOf = (name: string): unknown => {
      const typed = text(`settings.${name}`);
      if (typed === '') return null;
      return driver === 'command' ? splitWords(typed) : NUMBERS.includes(name) ? Number(typed) : typed;
    };
    const changed = fields.filter((name) => text(`settings.${name}`) !== asText(current[name]));
    return save({
      node,
      ...editsOf(nodePower, { driver, automatic: isChecked('automatic') }),
      ...(changed.length > 0 && {
        settings: JSON.stringify(Object.fromEntries(changed.map((name) => [name, settingOf(name)]))),
      }),
      ...(raw('secret') !== '' && { secret: JSON.stringify({ password: raw('secret') }) }),
    });
  };
  return (
    <FormDialog title={`${t('does')}: ${node}`} act={act} onClose={onClose}>
      <NativeSelect
        label={t('does')}
        data={[...new Set([nodePower.driver, ...Object.keys(DRIVERS)])]}
        value={driver}
        onChange={setDriver}
      />
      {fields.map((name) => (
        <TextInput
          key={`${driver}/${name}`}
          name={`settings.${name}`}
          label={t(`fields.${name}`)}
          type={NUMBERS.includes(name) ? 'number' : 'text'}
          defaultValue={asText(current[name])}
        />
      ))}
      {fields.includes('user') && (
        <TextInput
          name="secret"
          type="password"
          autoComplete="new-password"
          label={t('password')}
          description={isSame && nodePower.hasSecret && t('passwordKept')}
        />
      )}
      <Checkbox name="automatic" label={t('automatic')} defaultChecked={nodePower.automatic} />
    </FormDialog>
  );
}
