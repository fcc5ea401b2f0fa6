'use client';
import { Button, Group, PasswordInput, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { Form } from '@/parts/form';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { useViewer } from '@/session/session';

export function ProfileForm({ saved, onDone }: { saved: Profile; onDone: () => void }) {
  const t = useTranslations('profile');
  const tLogin = useTranslations('login');
  const { name } = useViewer();
  const [profile, setProfile] = useState<Profile>({ displayName: saved.displayName, email: saved.email });
  const [password, setPassword] = useState('');
  const [isSaved, setSaved] = useState(false);
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const changesEmail = (profile.email?.toLowerCase() ?? null) !== (saved.email ?? null);
  const submit = async () => {
    const response = await change({
      name,
      input: { ...profile, currentPassword: changesEmail ? password : null },
    });
    if (response.error) return;
    setPassword('');
    setSaved(true);
    onDone();
  };
  return (
    <Section title={t('title')}>
      <Form onSubmit={submit} onChange={() => setSaved(false)} maw={420}>
        <ProfileFields profile={profile} onChange={setProfile} />
        {changesEmail && (
          <PasswordInput
            label={t('confirm')}
            name="currentPassword"
            value={password}
            onChange={(event) => setPassword(event.currentTarget.value)}
            autoComplete="current-password"
            visibilityToggleButtonProps={{ 'aria-label': tLogin('showPassword') }}
            required
          />
        )}
        <Refusal error={error} />
        <Group>
          <Button type="submit" loading={fetching}>
            {t('save')}
          </Button>
          <Text size="sm" role="status">
            {isSaved && t('saved')}
          </Text>
        </Group>
      </Form>
    </Section>
  );
}
