'use client';
import { Anchor, Group, List, Stack, Text } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import type { SettingsQuery as QueryData } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { SettingsQuery } from '@/graphql/settings';
import { Awaited } from '@/parts/awaited';
import { MailFailures } from '@/parts/mail-failures';
import { ScreenHead } from '@/parts/screen-head';
import { Section } from '@/parts/section';
import { Detail, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { type Setting, settingOf } from './kinds';
import LtiPlatformsPanel from './lti-platforms-panel';

const SettingDialog = dynamic(() => import('./setting-dialog'), { ssr: false });
const MailTestDialog = dynamic(() => import('./mail-test'), { ssr: false });
/** The API's status, for administrators. */
const ENDPOINTS = ['/readyz', '/metrics', '/api/v1/openapi.json'] as const;

type Row = QueryData['settings'][number];

/** Limits and servers of the whole installation. */
export function SettingsScreen() {
  const t = useTranslations('settings');
  const viewer = useViewer();
  const { data, error, refresh } = usePolledQuery({ query: SettingsQuery });
  const [changed, setChanged] = useState<Row | null>(null);
  const tMail = useTranslations('mail');
  const [isTesting, setTesting] = useState(false);
  const words = useValueWords();
  const mayChange = viewer.role === 'supra-admin';
  if (!data) return <Awaited error={error} onRetry={refresh} height={420} />;
  const groups = Map.groupBy(data.settings, ({ key }) => key.split('.')[0]!);
  // They are set on the screen of backups.
  groups.delete('backup');
  const close = (): void => {
    setChanged(null);
    refresh();
  };
  const hasMail = data.settings.some(({ key, value }) => key === 'mail.smtp' && value !== 'null');
  const testButton = mayChange && hasMail && (
    <SmallButton onClick={() => setTesting(true)}>{tMail('test')}</SmallButton>
  );
  const about = ({ key, about }: Row) => (t.has(`names.${key}`) ? t(`names.${key}`) : about);
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')} />
      {[...groups].map(([group, rows]) => (
        <Section
          key={group}
          title={t.has(`groups.${group}`) ? t(`groups.${group}`) : group}
          aside={group === 'mail' && testButton}
        >
          <Table isFacts>
            {rows.map((row) => (
              <tr key={row.key}>
                <th scope="row" style={{ width: '60%' }}>
                  <Text size="sm" fw={500}>
                    {about(row)}
                  </Text>
                  <Detail ff="monospace" style={{ overflowWrap: 'anywhere' }}>
                    {row.key}
                  </Detail>
                </th>
                <td>
                  <Group justify="space-between">
                    <div>
                      <Text size="sm" fw={row.isDefault ? 400 : 600}>
                        {words(settingOf(row.key, row.value))}
                      </Text>
                      {row.isDefault && <Detail>{t('isDefault')}</Detail>}
                    </div>
                    {mayChange && (
                      <SmallButton
                        onClick={() => setChanged(row)}
                        aria-label={t('changeThis', { what: about(row) })}
                      >
                        {t('change')}
                      </SmallButton>
                    )}
                  </Group>
                </td>
              </tr>
            ))}
          </Table>
          {group === 'mail' && <MailFailures />}
        </Section>
      ))}
      <LtiPlatformsPanel />
      <Section title={t('watching')}>
        <List size="sm" spacing={4}>
          {ENDPOINTS.map((path) => (
            <List.Item key={path}>
              <Anchor href={`${BASE_PATH}${path}`} ff="monospace" inherit>
                {path}
              </Anchor>{' '}
              {t(`endpoints.${ENDPOINTS.indexOf(path)}`)}
            </List.Item>
          ))}
        </List>
      </Section>
      {isTesting && <MailTestDialog onClose={() => setTesting(false)} />}
      {changed && (
        <SettingDialog
          name={changed.key}
          about={about(changed)}
          setting={settingOf(changed.key, changed.value)}
          base={changed.value}
          isDefault={changed.isDefault}
          onClose={close}
          onDone={close}
        />
      )}
    </Stack>
  );
}

function useValueWords(): (setting: Setting) => string {
  const t = useTranslations('settings');
  const format = useFormatter();
  return ({ kind, value }) => {
    if (kind === 'number') return format.number(value);
    if (kind === 'switch') return t(value ? 'yes' : 'no');
    if (value === null) return t('none');
    if (kind === 'url' || kind === 'text' || kind === 'dvos') return value;
    if (kind === 'list') return value.join(', ') || t('none');
    if (kind === 'applications') return value.map(({ title }) => title).join(', ') || t('none');
    if (kind === 'rate') return t('rate', { ...value });
    if (kind === 'smtp') return `${value.host}:${value.port}`;
    if (kind === 'provider') return `${value.label} (${value.issuer})`;
    if (kind === 'addresses') return `${value.first} – ${value.last}`;
    if (kind === 'directory') return value.url;
    return JSON.stringify(value);
  };
}
