'use client';

import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { Refusal } from '@/parts/refusal';
import { usePolledQuery } from '@/parts/use-polled-query';
import { MyDepartmentsQuery, SwitchDepartmentMutation } from '../graphql/my-departments';

/** Empty unless the account is in several departments. */
export function DepartmentSwitch() {
  const t = useTranslations('home');
  const departments = usePolledQuery({ query: MyDepartmentsQuery }).data?.myDepartments ?? [];
  const [{ error }, switchTo] = useMutation(SwitchDepartmentMutation);
  if (departments.length < 2) return null;
  return (
    <Group gap="xs" component="nav" aria-label={t('departments')}>
      {departments.map(({ tenant, user, isCurrent }) => (
        <Button
          key={user}
          size="xs"
          variant={isCurrent ? 'filled' : 'default'}
          aria-current={isCurrent}
          onClick={async () => (await switchTo({ user })).data && location.reload()}
        >
          {tenant ?? user}
        </Button>
      ))}
      <Refusal error={error} />
    </Group>
  );
}
