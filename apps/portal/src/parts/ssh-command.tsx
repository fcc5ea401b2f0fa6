'use client';
import { Anchor, Code, CopyButton, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import Link from './link';
import { SmallButton } from './small';

export function SshCommand({ port, drvm }: { port: number; drvm: string }): ReactNode {
  const t = useTranslations('applications');
  const tCopy = useTranslations('shownOnce');
  const command = `ssh -p ${port} ${drvm}@${location.hostname}`;
  return (
    <Group gap="xs">
      <Code>{command}</Code>
      <CopyButton value={command}>
        {({ copied, copy }) => (
          <SmallButton variant="subtle" onClick={copy}>
            {tCopy(copied ? 'copied' : 'copy')}
          </SmallButton>
        )}
      </CopyButton>
      <Anchor component={Link} href="/account#ssh-keys" size="sm">
        {t('addKey')}
      </Anchor>
    </Group>
  );
}
