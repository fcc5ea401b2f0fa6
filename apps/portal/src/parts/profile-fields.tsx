import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';

export interface Profile {
  displayName?: string | null;
  email?: string | null;
}

/** An empty field is null, which removes the value. */
export function ProfileFields({
  profile,
  onChange,
}: {
  profile: Profile;
  onChange: (profile: Profile) => void;
}) {
  const t = useTranslations('profile');
  return (
    <>
      <TextInput
        label={t('displayName')}
        name="displayName"
        maxLength={200}
        value={profile.displayName ?? ''}
        onChange={(event) => onChange({ ...profile, displayName: event.currentTarget.value || null })}
      />
      <TextInput
        label={t('email')}
        name="email"
        description={t('emailHint')}
        type="email"
        value={profile.email ?? ''}
        onChange={(event) => onChange({ ...profile, email: event.currentTarget.value || null })}
      />
    </>
  );
}
