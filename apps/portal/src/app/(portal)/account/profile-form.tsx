'use client';
import { Button, Checkbox, Group, PasswordInput, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { ProfileQuery } from '@/gen/graphql';
import { ChangeUserMutation } from '@/graphql/departments';
import { Form } from '@/parts/form';
import { type Profile, ProfileFields } from '@/parts/profile-fields';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { editsOf } from '@/parts/use-edits';
import { useViewer } from '@/session/session';

export function ProfileForm({ saved, onDone }: { saved: ProfileQuery['user']; onDone: () => void }) {
  const t = useTranslations('profile');
  const tLogin = useTranslations('login');
  const { name, role } = useViewer();
  const [profile, setProfile] = useState<Profile>({ displayName: saved.displayName, email: saved.email });
  const [base, setBase] = useState(profile);
  const [linksByName, setLinksByName] = useInputState(saved.linksByName);
  const [password, setPassword] = useInputState('');
  const [isSaved, setSaved] = useState(false);
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const changesEmail = profile.email?.toLowerCase() !== base.email?.toLowerCase();
  const isLinkable = role === 'member' && !saved.oidcSubject;
  const link = isLinkable && linksByName !== saved.linksByName && { linksByName };
  const needsPassword = changesEmail || (link && linksByName);
  const submit = async () => {
    const response = await change({
      name,
      input: { ...editsOf(base, profile), ...link, currentPassword: needsPassword ? password : null },
    });
    if (response.error) return;
    setBase(profile);
    setPassword('');
    setSaved(true);
    onDone();
  };
  return (
    <Section title={t('title')}>
      <Form onSubmit={submit} onChange={() => setSaved(false)} maw={420}>
        <ProfileFields profile={profile} onChange={setProfile} />
        {isLinkable && (
          <Checkbox
            label={t('linksByName')}
            name="linksByName"
            description={t('linksByNameHint', { name })}
            checked={linksByName}
            onChange={setLinksByName}
          />
        )}
        {needsPassword && (
          <PasswordInput
            label={t('confirm')}
            name="currentPassword"
            value={password}
            onChange={setPassword}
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
