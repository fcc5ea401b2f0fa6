'use client';
import { Anchor, Button, Code, CopyButton, Group, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useSyncExternalStore } from 'react';
import { FingerprintQuery } from '@/graphql/account';
import { BASE_PATH } from '@/graphql/addresses';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

const PACKAGE = `${BASE_PATH}/api/v1/downloads/drvs-cli.tgz`;
const never = () => () => {};

/** How to install `drvs` from this server and sign in with it. */
export function CommandLinePanel() {
  const t = useTranslations('commandLine');
  const tCopy = useTranslations('shownOnce');
  // Only the browser knows the address at which it reaches the portal.
  const origin = useSyncExternalStore(
    never,
    () => location.origin,
    () => '…',
  );
  const fingerprint = usePolledQuery({ query: FingerprintQuery, variables: {} }).data?.authority?.fingerprint;
  const lines = `npm install -g ${origin}${PACKAGE}\ndrvs login ${origin}${BASE_PATH}`;
  return (
    <Section title={t('title')}>
      <Stack gap="sm">
        <Note>{t('what')}</Note>
        <Code block fz="sm" style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>
          {lines}
        </Code>
        <Group>
          <CopyButton value={lines}>
            {({ copied, copy }) => (
              <Button size="xs" variant="default" onClick={copy}>
                {copied ? tCopy('copied') : t('copy')}
              </Button>
            )}
          </CopyButton>
          <Anchor size="sm" href={PACKAGE} download>
            {t('download')}
          </Anchor>
        </Group>
        <Note>{t('otherwise')}</Note>
        {fingerprint && (
          <Note>
            {t('untrusted')} <Code>--fingerprint {fingerprint}</Code>
          </Note>
        )}
      </Stack>
    </Section>
  );
}
