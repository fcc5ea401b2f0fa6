'use client';
import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { dayOf, endOfDay } from '@/parts/days';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { useViewer } from '@/session/session';

/** Another user's profile and expiry. */
export function ProfileDialog({
  person,
  onClose,
  onDone,
}: {
  person: Profile & { name: string; expiresAt?: string | null; siteAccount?: string | null };
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('profile');
  const tDepartments = useTranslations('departments');
  const [profile, setProfile] = useState<Profile>({ displayName: person.displayName, email: person.email });
  const [lastDay, setLastDay] = useState(dayOf(person.expiresAt));
  const [siteAccount, setSiteAccount] = useState(person.siteAccount ?? '');
  const { role } = useViewer();
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const submit = async () => {
    const expiresAt = lastDay === '' ? null : endOfDay(lastDay);
    const input = lastDay === dayOf(person.expiresAt) ? profile : { ...profile, expiresAt };
    const mapping = siteAccount !== (person.siteAccount ?? '') && { siteAccount: siteAccount || null };
    if (!(await change({ name: person.name, input: { ...input, ...mapping } })).error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={tDepartments('editProfileOf', { name: person.name })}>
      <Form onSubmit={submit}>
        <ProfileFields profile={profile} onChange={setProfile} />
        <TextInput
          label={t('lastDay')}
          name="expiresAt"
          description={t('lastDayHint')}
          type="date"
          max="9999-12-30"
          value={lastDay}
          onChange={(event) => setLastDay(event.currentTarget.value)}
        />
        {(role === 'supra-admin' || siteAccount !== '') && (
          <TextInput
            label={t('siteAccount')}
            name="siteAccount"
            description={t('siteAccountHint')}
            readOnly={role !== 'supra-admin'}
            value={siteAccount}
            onChange={(event) => setSiteAccount(event.currentTarget.value.trim())}
          />
        )}
        <FormEnd error={error} does={t('save')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
