'use client';
import { Checkbox, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateUserMutation } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { ShownOnce } from '@/parts/shown-once';
import { useViewer } from '@/session/session';
import { LinkForm } from './link-form';

/** A new person. They are invited to choose a password, or the system makes one and shows it once. */
export function UserDialog({
  departments,
  onClose,
  onDone,
}: {
  departments: readonly string[];
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('departments');
  const viewer = useViewer();
  const [name, setName] = useState('');
  const [profile, setProfile] = useState<Profile>({});
  const [invites, setInvites] = useState(false);
  const [isRestricted, setRestricted] = useState(false);
  const [rights, setRights] = useState<Rights>(() => {
    const tenant = viewer.tenant ?? departments[0] ?? null;
    return { tenant, role: tenant === null ? 'auditor' : 'member' };
  });
  const [{ data, error, fetching }, create] = useMutation(CreateUserMutation);
  const submit = async () => {
    const response = await create({
      input: {
        name: name.trim(),
        ...rights,
        ...profile,
        withoutPassword: invites,
        restricted: isRestricted && rights.role === 'member',
      },
    });
    if (!response.error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('createUser')}>
      {data && invites ? (
        <LinkForm
          name={data.createUser.name}
          email={profile.email}
          firstPurpose="invitation"
          onClose={onClose}
        />
      ) : data ? (
        <ShownOnce
          title={t('userCreated', { name: data.createUser.name })}
          what={t('passwordOnce')}
          secret={data.createUser.password ?? ''}
          onDone={onClose}
        />
      ) : (
        <Form onSubmit={submit}>
          <TextInput
            label={t('name')}
            name="name"
            required
            value={name}
            onChange={(change) => setName(change.currentTarget.value)}
            data-autofocus
          />
          <ProfileFields profile={profile} onChange={setProfile} />
          <RoleFields departments={departments} rights={rights} onChange={setRights} />
          {rights.role === 'member' && (
            <Checkbox
              label={t('restricted')}
              description={t('restrictWhat')}
              checked={isRestricted}
              onChange={(event) => setRestricted(event.currentTarget.checked)}
            />
          )}
          <Checkbox
            label={t('invite')}
            checked={invites}
            onChange={(event) => setInvites(event.currentTarget.checked)}
          />
          <FormEnd error={error} does={t('createUser')} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
