import { Button, CloseButton, Fieldset, Group, NativeSelect, Stack, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { Detail } from '@/parts/small';
import type { GroupRule } from './kinds';

const ROLES = ['member', 'tenant-admin', 'auditor', 'supra-admin'];

/** Which of the identity provider's groups give which role and department. */
export function GroupRules({
  rules,
  onChange,
}: {
  rules: GroupRule[];
  onChange: (rules: GroupRule[]) => void;
}) {
  const t = useTranslations('settings.provider');
  const tRoles = useTranslations('shell.roles');
  const row = (rule: GroupRule, index: number) => {
    const edit = (change: Partial<GroupRule>) => onChange(rules.with(index, { ...rule, ...change }));
    return (
      <Stack key={index} gap={4}>
        <Group gap="xs" align="end" wrap="nowrap">
          <TextInput
            label={t('group')}
            flex={1}
            required
            value={rule.group}
            onChange={(event) => edit({ group: event.currentTarget.value })}
          />
          <CloseButton
            size="lg"
            aria-label={t('removeRule', { number: index + 1 })}
            onClick={() => onChange(rules.toSpliced(index, 1))}
          />
        </Group>
        <Group gap="xs" grow>
          <NativeSelect
            label={t('role')}
            data={ROLES.map((value) => ({ value, label: tRoles(value) }))}
            value={rule.role}
            onChange={({ currentTarget: { value: role } }) =>
              edit({ role, tenant: role === 'supra-admin' ? null : rule.tenant })
            }
          />
          <TextInput
            label={t('tenant')}
            disabled={rule.role === 'supra-admin'}
            required={rule.role === 'member' || rule.role === 'tenant-admin'}
            value={rule.tenant ?? ''}
            onChange={(event) => edit({ tenant: event.currentTarget.value || null })}
          />
        </Group>
      </Stack>
    );
  };
  return (
    <Fieldset legend={t('groups')}>
      <Stack>
        <Detail>{t('groupsHint')}</Detail>
        {rules.map(row)}
        <Button
          size="xs"
          variant="default"
          style={{ alignSelf: 'start' }}
          onClick={() => onChange([...rules, { group: '', role: 'member', tenant: null }])}
        >
          {t('addRule')}
        </Button>
      </Stack>
    </Fieldset>
  );
}
