import { type ReactNode, useState } from 'react';
import { PageButtons } from '../pages';

interface CursorPages {
  after: string | null;
  buttons: (pageInfo?: { hasNextPage: boolean; endCursor?: string | null }) => ReactNode;
}

/** One page of a list at a time, so that its cost does not grow with the list. */
export function useCursorPages(): CursorPages {
  const [cursors, setCursors] = useState<string[]>([]);
  return {
    after: cursors.at(-1) ?? null,
    buttons: (pageInfo) =>
      (cursors.length > 0 || pageInfo?.hasNextPage) && (
        <PageButtons
          justify="flex-end"
          mt="xs"
          onBefore={cursors.length > 0 && (() => setCursors(cursors.slice(0, -1)))}
          onAfter={!!pageInfo?.hasNextPage && (() => setCursors([...cursors, pageInfo.endCursor ?? '']))}
        />
      ),
  };
}
