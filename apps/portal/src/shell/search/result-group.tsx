import { hasWords } from '@drvs/contracts/search';
import { Text } from '@mantine/core';
import { Spotlight } from '@mantine/spotlight';
import type { Icon } from '@tabler/icons-react';
import { usePathname, useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { leaveFor } from '@/graphql/addresses';
import { leave } from '@/parts/leave';

const MAX_SHOWN = 6;

export interface Result {
  href: string;
  label: string;
  description?: string;
  icon: Icon;
}

interface Props {
  title: string;
  /** Undefined until they have arrived. */
  results: readonly Result[] | undefined;
  /** Filters the results. Leave it out if the server has done that. */
  words?: string;
  error?: unknown;
  limit?: number;
}

/** The results of one kind. A source that fails says so, so that its silence is not taken for "no results". */
export function ResultGroup({ title, results, words = '', error, limit = MAX_SHOWN }: Props): ReactNode {
  const t = useTranslations('palette');
  const router = useRouter();
  const path = usePathname();
  // A list reads its filters from the URL only when its screen opens.
  const go = (href: string): void => (href.startsWith(`${path}?q=`) ? leaveFor(href) : router.push(href));
  const rankOf = ({ label }: Result): number => (label === words ? 0 : hasWords(words, [label]) ? 1 : 2);
  const found = (results ?? [])
    .filter(({ label, description }) => hasWords(words, [label, description]))
    .sort((a, b) => rankOf(a) - rankOf(b));
  const status = error
    ? t('failed')
    : !results
      ? t('searching')
      : found.length > limit && t('more', { count: found.length - limit });
  if (found.length === 0 && !status) return null;
  return (
    <Spotlight.ActionsGroup label={title}>
      {found.slice(0, limit).map(({ href, label, description, icon: Icon }) => (
        <Spotlight.Action
          key={`${href} ${label}`}
          label={label}
          description={description}
          leftSection={<Icon size={18} aria-hidden />}
          highlightQuery
          onClick={() => leave(() => go(href))}
        />
      ))}
      {status && (
        <Text size="sm" c="dimmed" px="md" role="status">
          {status}
        </Text>
      )}
    </Spotlight.ActionsGroup>
  );
}
