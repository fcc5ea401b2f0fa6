import { hasWords } from '@drvs/contracts/search';
import { useSearchParams } from 'next/navigation';
import { useEffect, useState } from 'react';

export const PAGE_ROWS = 50;
/** The name of the search text, among the filters and in the URL. */
export const WORDS = 'q';

export interface Filter<Item> {
  /** In the URL. */
  name: string;
  label: string;
  pick: (item: Item) => string | null | undefined;
  labelOf?: (value: string) => string;
}

export type List<Item extends { id: string }> = ReturnType<typeof useList<Item>>;

/**
 * Search, filters, pages and the selection of a list. Search and filters are part of the URL.
 * An item that they hide is not selected, so an action never reaches it.
 */
export function useList<Item extends { id: string }>(
  items: readonly Item[],
  {
    textsOf,
    filters,
    isSelectable = () => true,
  }: {
    textsOf: (item: Item) => readonly (string | null | undefined)[];
    filters: readonly Filter<Item>[];
    isSelectable?: (item: Item) => boolean;
  },
) {
  const search = useSearchParams();
  // Kept here too, since the URL follows too late for a field that is typed in.
  const [chosen, setChosen] = useState<Record<string, string>>(() => Object.fromEntries(search));
  const [offset, setOffset] = useState(0);
  const [marked, setMarked] = useState<ReadonlySet<string>>(new Set());
  const isBare = search.size === 0;
  useEffect(() => {
    if (isBare && location.search === '') setChosen({});
  }, [isBare]);

  const found = items.filter(
    (item) =>
      filters.every(({ name, pick }) => !chosen[name] || pick(item) === chosen[name]) &&
      hasWords(chosen[WORDS] ?? '', textsOf(item)),
  );
  const after = offset < found.length ? offset : 0;
  const selectable = found.filter(isSelectable);
  return {
    items,
    filters,
    chosen,
    found,
    after,
    shown: found.slice(after, after + PAGE_ROWS),
    selectable,
    selected: selectable.filter(({ id }) => marked.has(id)),
    isMarked: (item: Item): boolean => marked.has(item.id),
    turnTo: setOffset,
    select: (some: readonly { id: string }[]): void => setMarked(new Set(some.map(({ id }) => id))),
    toggle: ({ id }: Item): void =>
      setMarked(new Set(marked.has(id) ? [...marked].filter((each) => each !== id) : [...marked, id])),
    choose: (name: string, value: string): void => {
      setChosen({ ...chosen, [name]: value });
      setOffset(0);
      const url = new URL(location.href);
      if (value) url.searchParams.set(name, value);
      else url.searchParams.delete(name);
      history.replaceState(null, '', url);
    },
  };
}
