import type { ComponentProps } from 'react';
import { ScrollBox } from './scroll-box';
import { Table } from './table';

/** A list on a card of its own. The children are its rows. */
export function ListTable({ label, ...table }: ComponentProps<typeof Table> & { label: string }) {
  return (
    <ScrollBox label={label} isCard>
      <Table isOnCard {...table} />
    </ScrollBox>
  );
}
