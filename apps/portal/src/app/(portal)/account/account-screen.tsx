'use client';
import { SimpleGrid, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ProfileQuery } from '@/graphql/account';
import { Awaited } from '@/parts/awaited';
import { MailFailures } from '@/parts/mail-failures';
import { ScreenHead } from '@/parts/screen-head';
import { Section } from '@/parts/section';
import { SessionList } from '@/parts/session-list';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { MyDepartmentsQuery } from '../../../graphql/my-departments';
import { DepartmentSwitch } from '../../../session/department-switch';
import { CommandLinePanel } from './command-line-panel';
import { PasswordForm } from './password-form';
import { ProfileForm } from './profile-form';
import { SshKeysPanel } from './ssh-keys-panel';
import { TokensPanel } from './tokens-panel';
import { TotpPanel } from './totp-panel';

/** What is the viewer's own: profile, password, second factor, sessions, and tokens for programs. */
export function AccountScreen() {
  const t = useTranslations('account');
  const tShell = useTranslations('shell');
  const viewer = useViewer();
  const tSessions = useTranslations('sessions');
  // A view as somebody else cannot read the viewer's own account.
  const [own] = usePolledQuery({ query: MyDepartmentsQuery }).data?.myDepartments ?? [];
  const isLinked = own?.isCurrent === false;
  const isOneself = !viewer.viewUntil && !isLinked;
  const { data, error, refresh } = usePolledQuery({
    query: ProfileQuery,
    variables: { name: viewer.name },
    pause: !isOneself,
  });
  const role = tShell(`roles.${viewer.role}`);
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={[viewer.name, role, viewer.tenant].filter(Boolean).join(' · ')} />
      <DepartmentSwitch />
      {isLinked && <Text size="sm">{t('linked', { name: own.tenant ?? own.user })}</Text>}
      {isOneself && !data && <Awaited error={error} onRetry={refresh} height={360} />}
      {isOneself && data && (
        <>
          <MailFailures isShown={({ recipient }) => recipient === data.user.email} />
          <SimpleGrid cols={{ base: 1, md: 2 }} spacing="lg">
            <ProfileForm saved={data.user} onDone={refresh} />
            <PasswordForm />
          </SimpleGrid>
          <TotpPanel isOn={data.user.hasTotp} onChange={refresh} />
          <Section title={tSessions('title')}>
            <SessionList user={viewer.name} />
          </Section>
        </>
      )}
      {!viewer.viewUntil && (
        <div id="ssh-keys">
          <SshKeysPanel />
        </div>
      )}
      <CommandLinePanel />
      <TokensPanel />
    </Stack>
  );
}
