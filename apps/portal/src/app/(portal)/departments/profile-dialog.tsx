'use client';
import { Checkbox, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { dayOf, endOfDay } from '@/parts/days';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { editsOf, useBase } from '@/parts/use-edits';
import { useViewer } from '@/session/session';
import type { Person } from './person-menu';

/** Another user's profile, expiry and campus identity. */
export function ProfileDialog({ person, ...ends }: DialogEnds & { person: Person }) {
  const t = useTranslations('profile');
  const tDepartments = useTranslations('departments');
  const [profile, setProfile] = useState<Profile>({ displayName: person.displayName, email: person.email });
  const [siteAccount, setSiteAccount] = useState(person.siteAccount ?? '');
  const [subject, setSubject] = useState(person.oidcSubject ?? '');
  const [linksByName, setLinksByName] = useInputState(person.linksByName);
  const isLinkable = person.role === 'member' && subject === '';
  const { role } = useViewer();
  const base = useBase(person);
  const [, change] = useMutation(ChangeUserMutation);
  const act = ({ text }: FormValues) => {
    const lastDay = text('expiresAt');
    const expiresAt = lastDay === '' ? null : endOfDay(lastDay);
    const edits = editsOf(base, {
      ...profile,
      siteAccount: siteAccount || null,
      oidcSubject: subject || null,
      ...(isLinkable && { linksByName }),
    });
    return change({
      name: person.name,
      input: lastDay === dayOf(base.expiresAt) ? edits : { ...edits, expiresAt },
    });
  };
  return (
    <FormDialog
      title={tDepartments('editProfileOf', { name: person.name })}
      does={t('save')}
      isNarrow
      act={act}
      {...ends}
    >
      <ProfileFields profile={profile} onChange={setProfile} />
      <TextInput
        label={t('lastDay')}
        name="expiresAt"
        description={t('lastDayHint')}
        type="date"
        max="9999-12-30"
        defaultValue={dayOf(person.expiresAt)}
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
      {(role === 'supra-admin' || !!person.oidcSubject) && (
        <TextInput
          label={t('identity')}
          name="oidcSubject"
          description={t('identityHint')}
          value={subject}
          onChange={(event) => setSubject(event.currentTarget.value.trim())}
        />
      )}
      {isLinkable && (
        <Checkbox
          label={t('linksByName')}
          name="linksByName"
          description={t('linksByNameHint', { name: person.name })}
          checked={linksByName}
          onChange={setLinksByName}
        />
      )}
    </FormDialog>
  );
}
