'use client';
import { Checkbox, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateUserMutation } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { ShownOnce } from '@/parts/shown-once';
import { useViewer } from '@/session/session';
import { LinkForm } from './link-form';

/** A new person. They are invited to choose a password, or the system makes one and shows it once. */
export default function UserDialog({
  departments,
  ...ends
}: DialogEnds & { departments: readonly string[] }) {
  const t = useTranslations('departments');
  const viewer = useViewer();
  const [profile, setProfile] = useState<Profile>({});
  const [invites, setInvites] = useInputState(false);
  const [isRestricted, setRestricted] = useInputState(false);
  const [rights, setRights] = useState<Rights>(() => {
    const tenant = viewer.tenant ?? departments[0] ?? null;
    return { tenant, role: tenant === null ? 'auditor' : 'member' };
  });
  const [, create] = useMutation(CreateUserMutation);
  const act = async ({ text }: FormValues) => {
    const { data, error } = await create({
      input: {
        name: text('name'),
        ...rights,
        ...profile,
        withoutPassword: invites,
        restricted: isRestricted && rights.role === 'member',
      },
    });
    if (!data) return { error };
    const { name, password } = data.createUser;
    const result = invites ? (
      <LinkForm name={name} email={profile.email} firstPurpose="invitation" onClose={ends.onClose} />
    ) : (
      <ShownOnce
        title={t('userCreated', { name })}
        what={t('passwordOnce')}
        secret={password ?? ''}
        onDone={ends.onClose}
      />
    );
    return { error, result };
  };
  return (
    <FormDialog title={t('createUser')} does={t('createUser')} isNarrow act={act} {...ends}>
      <TextInput label={t('name')} name="name" required data-autofocus />
      <ProfileFields profile={profile} onChange={setProfile} />
      <RoleFields departments={departments} rights={rights} onChange={setRights} />
      {rights.role === 'member' && (
        <Checkbox
          label={t('restricted')}
          description={t('restrictWhat')}
          checked={isRestricted}
          onChange={setRestricted}
        />
      )}
      <Checkbox label={t('invite')} checked={invites} onChange={setInvites} />
    </FormDialog>
  );
}
