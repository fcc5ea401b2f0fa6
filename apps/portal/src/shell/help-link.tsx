'use client';
import { ActionIcon } from '@mantine/core';
import { IconHelp } from '@tabler/icons-react';
import { usePathname } from 'next/navigation';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import { manualPath } from '@/manual/address';
import { helpPageOf } from './help-pages';

/** Opens the current screen's page of the manual in a new tab, so that a form or a console stays as it is. */
export function HelpLink(): ReactNode {
  const t = useTranslations('manual');
  return (
    <ActionIcon
      component="a"
      href={BASE_PATH + manualPath(helpPageOf(usePathname()))}
      target="_blank"
      hrefLang="en"
      variant="subtle"
      color="gray"
      size="lg"
      title={t('help')}
      aria-label={t('help')}
    >
      <IconHelp size={20} stroke={1.6} aria-hidden />
    </ActionIcon>
  );
}
