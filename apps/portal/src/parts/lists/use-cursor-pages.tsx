import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';

interface CursorPages {
  after: string | null;
  buttons: (pageInfo?: { hasNextPage: boolean; endCursor?: string | null }) => ReactNode;
}

/** One page of a list at a time, so that its cost does not grow with the list. */
export function useCursorPages(): CursorPages {
  const t = useTranslations('pages');
  const [cursors, setCursors] = useState<string[]>([]);
  return {
    after: cursors.at(-1) ?? null,
    buttons: (pageInfo) =>
      (cursors.length > 0 || pageInfo?.hasNextPage) && (
        <Group gap="xs" justify="flex-end" mt="xs">
          <Button
            size="xs"
            variant="default"
            disabled={cursors.length === 0}
            onClick={() => setCursors(cursors.slice(0, -1))}
          >
            {t('before')}
          </Button>
          <Button
            size="xs"
            variant="default"
            disabled={!pageInfo?.hasNextPage}
            onClick={() => setCursors([...cursors, pageInfo?.endCursor ?? ''])}
          >
            {t('after')}
          </Button>
        </Group>
      ),
  };
}
