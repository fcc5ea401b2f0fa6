'use client';
import { ActionIcon } from '@mantine/core';
import { IconHelp } from '@tabler/icons-react';
import { usePathname } from 'next/navigation';
import { useLocale, useTranslations } from 'next-intl';
import { type ReactNode, useContext } from 'react';
import { useQuery } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { SiteQuery } from '@/graphql/session';
import { languageOf, manualPath } from '@/manual/address';
import { ViewerContext } from '@/session/viewer-context';
import { helpPageOf } from './help-pages';

/** Opens the current screen's page of the manual in a new tab, so that a form or a console stays as it is. */
export function HelpLink(): ReactNode {
  const t = useTranslations('manual');
  const locale = useLocale();
  const role = useContext(ViewerContext)?.role;
  const [{ data }] = useQuery({ query: SiteQuery, pause: role !== 'member' });
  const page = helpPageOf(usePathname(), { role, teaches: data?.site.teaches, locale });
  const label = t(languageOf(page) === locale ? 'help' : 'helpInEnglish');
  return (
    <ActionIcon
      component="a"
      href={BASE_PATH + manualPath(page)}
      target="_blank"
      hrefLang={languageOf(page)}
      variant="subtle"
      color="gray"
      size="lg"
      title={label}
      aria-label={label}
    >
      <IconHelp size={20} stroke={1.6} aria-hidden />
    </ActionIcon>
  );
}
