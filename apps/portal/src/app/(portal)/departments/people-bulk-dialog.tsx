'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useClient } from 'urql';
import { ChangeUserMutation, RemoveUserMutation } from '@/graphql/departments';
import { ChangeGroupMutation, GroupsQuery } from '@/graphql/groups';
import { endOfDay } from '@/parts/days';
import { BulkDialog } from '@/parts/lists/bulk-dialog';
import { usePolledQuery } from '@/parts/use-polled-query';
import type { Person } from './person-menu';

export type PeopleAction =
  'group' | 'expire' | 'restrict' | 'unrestrict' | 'allowLink' | 'enable' | 'disable' | 'remove';

export default function PeopleBulkDialog({
  action,
  people,
  onClose,
}: {
  action: PeopleAction;
  people: readonly Person[];
  onClose: (failed: Person[] | null) => void;
}) {
  const t = useTranslations(`departments.bulk.${action}`);
  const tProfile = useTranslations('profile');
  const client = useClient();
  const [group, setGroup] = useInputState('');
  const [lastDay, setLastDay] = useInputState('');
  const groups = usePolledQuery({ query: GroupsQuery, pause: action !== 'group' })
    .data?.groups.nodes.filter(({ tenant }) => people.some((person) => person.tenant === tenant))
    .map(({ id, name, tenant }) => ({ value: id, label: `${name} (${tenant})` }));
  const begin = async ({ name }: Person) => {
    if (action === 'remove') return client.mutation(RemoveUserMutation, { name });
    if (action === 'group') return client.mutation(ChangeGroupMutation, { group, input: { add: [name] } });
    if (action === 'restrict' || action === 'unrestrict')
      return client.mutation(ChangeUserMutation, { name, input: { restricted: action === 'restrict' } });
    if (action === 'allowLink')
      return client.mutation(ChangeUserMutation, { name, input: { linksByName: true } });
    const input =
      action === 'expire'
        ? { expiresAt: lastDay === '' ? null : endOfDay(lastDay) }
        : { disabled: action === 'disable' };
    return client.mutation(ChangeUserMutation, { name, input });
  };
  return (
    <BulkDialog
      items={people}
      title={(count) => t('title', { count })}
      what={t('what')}
      does={t('does')}
      isIrreversible={action === 'remove'}
      begin={async (person) => ({ error: (await begin(person)).error })}
      onClose={onClose}
    >
      {action === 'group' && (
        <NativeSelect
          label={t('label')}
          required
          data={['', ...(groups ?? [])]}
          error={groups?.length === 0 && t('none')}
          value={group}
          onChange={setGroup}
        />
      )}
      {action === 'expire' && (
        <TextInput
          label={tProfile('lastDay')}
          description={tProfile('lastDayHint')}
          type="date"
          max="9999-12-30"
          value={lastDay}
          onChange={setLastDay}
        />
      )}
    </BulkDialog>
  );
}
