'use client';
import { Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import type { GroupsQuery } from '@/gen/graphql';
import { ChangeGroupMutation, CreateGroupMutation } from '@/graphql/groups';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { NameInput } from '@/parts/name-input';

export type Group = GroupsQuery['groups']['nodes'][number];

/** Creates a group, or changes its people. */
export default function GroupDialog({
  tenant,
  group,
  ...ends
}: DialogEnds & { tenant: string; group: Group | null }) {
  const t = useTranslations('groups');
  const [, create] = useMutation(CreateGroupMutation);
  const [, change] = useMutation(ChangeGroupMutation);
  const act = ({ text }: FormValues) => {
    const members = text('users')
      .split(/[\s,;]+/)
      .filter(Boolean);
    return group === null
      ? create({ input: { name: text('name'), tenant, members } })
      : change({
          group: group.id,
          input: {
            add: members.filter((each) => !group.members.includes(each)),
            remove: group.members.filter((each) => !members.includes(each)),
          },
        });
  };
  return (
    <FormDialog title={group?.name ?? t('create')} does={t('save')} isNarrow act={act} {...ends}>
      {group === null && <NameInput />}
      <Textarea
        label={t('people')}
        name="users"
        description={t('peopleHint')}
        rows={8}
        defaultValue={group?.members.join('\n')}
      />
    </FormDialog>
  );
}
