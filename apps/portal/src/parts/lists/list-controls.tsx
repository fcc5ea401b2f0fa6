import { Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { byName } from '../by-name';
import { Pages } from '../pages';
import { type List, PAGE_ROWS, WORDS } from './use-list';

/**
 * The search, filters and pages around a table, which is the child.
 * @param actions buttons for the selection; without them nothing can be selected
 */
export function ListControls<Item extends { id: string }>({
  list,
  searchHint,
  actions,
  children,
}: {
  list: List<Item>;
  searchHint: string;
  actions?: ReactNode;
  children: ReactNode;
}) {
  const t = useTranslations('lists');
  const { items, filters, chosen, choose, found, shown, after, selectable, selected } = list;
  const isAll = selected.length > 0 && selected.length === selectable.length;
  return (
    <Stack gap="xs">
      <Group align="flex-end" gap="sm">
        <TextInput
          type="search"
          label={t('search')}
          placeholder={searchHint}
          flex="1 1 240px"
          maw={400}
          value={chosen[WORDS] ?? ''}
          onChange={(event) => choose(WORDS, event.currentTarget.value)}
        />
        {filters.map(({ name, label, pick, labelOf = String }) => {
          const values = [...new Set([...items.map(pick), chosen[name]].flatMap((value) => value || []))];
          return (
            <NativeSelect
              key={name}
              label={label}
              miw={140}
              maw={240}
              data={[
                { value: '', label: t('all') },
                ...values.sort(byName).map((value) => ({ value, label: labelOf(value) })),
              ]}
              value={chosen[name] ?? ''}
              onChange={(event) => choose(name, event.currentTarget.value)}
            />
          );
        })}
      </Group>
      {actions && selectable.length > 0 && (
        <Group gap="xs" mih={32} pl={16} role="group" aria-label={t('selection')}>
          <Text component="label" size="sm" mr="xs">
            <input
              type="checkbox"
              className="mark"
              checked={isAll}
              ref={(input) => {
                if (input) input.indeterminate = selected.length > 0 && !isAll;
              }}
              onChange={() => list.select(isAll ? [] : selectable)}
            />{' '}
            {selected.length === 0
              ? t('selectAll', { count: selectable.length })
              : t('selected', { count: selected.length, all: selectable.length })}
          </Text>
          {selected.length > 0 && actions}
        </Group>
      )}
      {found.length > 0 ? (
        children
      ) : (
        <Text c="dimmed" role="status">
          {t('nothingFound')}
        </Text>
      )}
      {found.length > PAGE_ROWS && (
        <Pages
          after={after}
          before={after}
          shown={shown.length}
          found={found.length}
          size={PAGE_ROWS}
          onAfter={list.turnTo}
        />
      )}
    </Stack>
  );
}

/** A row's name, after the checkbox that selects it. */
export function Selectable<Item extends { id: string; name: string }>({
  list,
  item,
  children,
}: {
  /** Null for a viewer who has no actions. */
  list: List<Item> | null;
  item: Item;
  children: ReactNode;
}) {
  const t = useTranslations('lists');
  if (list === null) return children;
  return (
    <Group gap="xs" wrap="nowrap">
      <input
        type="checkbox"
        className="mark"
        style={{ flex: 'none', visibility: list.selectable.includes(item) ? undefined : 'hidden' }}
        aria-label={t('select', { name: item.name })}
        checked={list.isMarked(item)}
        onChange={() => list.toggle(item)}
      />
      <div>{children}</div>
    </Group>
  );
}
