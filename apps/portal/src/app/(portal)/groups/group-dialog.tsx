'use client';
import { Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { GroupsQuery } from '@/gen/graphql';
import { ChangeGroupMutation, CreateGroupMutation } from '@/graphql/groups';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { NameInput } from '@/parts/name-input';

export type Group = GroupsQuery['groups']['nodes'][number];

/** Creates a group, or changes its people. */
export function GroupDialog({
  tenant,
  group,
  onClose,
  onDone,
}: {
  tenant: string;
  group: Group | null;
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('groups');
  const [name, setName] = useState('');
  const [people, setPeople] = useState(group?.members.join('\n') ?? '');
  const [created, create] = useMutation(CreateGroupMutation);
  const [changed, change] = useMutation(ChangeGroupMutation);
  const submit = async () => {
    const members = people.split(/[\s,;]+/).filter(Boolean);
    const { error } = await (group === null
      ? create({ input: { name: name.trim(), tenant, members } })
      : change({
          group: group.id,
          input: {
            add: members.filter((each) => !group.members.includes(each)),
            remove: group.members.filter((each) => !members.includes(each)),
          },
        }));
    if (!error) onDone();
  };
  return (
    <Dialog title={group?.name ?? t('create')} onClose={onClose}>
      <Form onSubmit={submit}>
        {group === null && <NameInput value={name} onChange={setName} />}
        <Textarea
          label={t('people')}
          name="users"
          description={t('peopleHint')}
          rows={8}
          value={people}
          onChange={(event) => setPeople(event.currentTarget.value)}
        />
        <FormEnd
          error={created.error ?? changed.error}
          does={t('save')}
          isSending={created.fetching || changed.fetching}
          onClose={onClose}
        />
      </Form>
    </Dialog>
  );
}
