'use client';
import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import Link from '@/parts/link';
import { Logo } from '@/shell/logo';
import { Preferences } from '@/shell/preferences';
import { SearchButton } from '@/shell/search/search-button';

export function ManualHeader(): ReactNode {
  const t = useTranslations('manual');
  return (
    <Group component="header" h={56} justify="space-between" wrap="nowrap">
      <Link href="/" aria-label="DRVS" style={{ display: 'flex', color: 'inherit', textDecoration: 'none' }}>
        <Logo />
      </Link>
      <Group gap={4} wrap="nowrap">
        <SearchButton />
        <Button component={Link} href="/manual" variant="default" size="xs">
          {t('contents')}
        </Button>
        <Preferences />
      </Group>
    </Group>
  );
}
