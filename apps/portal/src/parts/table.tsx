import type { ComponentPropsWithoutRef, CSSProperties, ReactNode } from 'react';
import classes from './table.module.css';

/**
 * A table as HTML has it, in the portal's clothes. The component library's own brings its scrolling areas and what
 * floats with it, which is a tenth of all that a screen loads. On a phone each row of a table with heads is a block of its own,
 * with the head beside each cell. The children are its rows.
 */
export function Table({
  heads,
  head,
  caption,
  foot,
  minWidth,
  isOnCard = false,
  isLoose = false,
  hasHover = false,
  isFacts = false,
  className = '',
  children,
  ...rest
}: ComponentPropsWithoutRef<'table'> & {
  /** The first row; what is null has no column, and the corner above names is empty. */
  heads?: readonly (string | null)[];
  /** The first row, in place of `heads`. */
  head?: ReactNode;
  caption?: string;
  foot?: ReactNode;
  /** Narrower than this many pixels it is scrolled, but for phones. */
  minWidth?: number;
  /** Its edges are those of a card. */
  isOnCard?: boolean;
  /** Rows with some air. */
  isLoose?: boolean;
  hasHover?: boolean;
  /** Each row a name and what it is. */
  isFacts?: boolean;
}) {
  const columns = heads?.filter((label) => label !== null) ?? [];
  // As strings of CSS, which writes them beside the cells.
  const labels = columns.map((label, column) => [`--head-${column + 1}`, JSON.stringify(label)]);
  return (
    <table
      className={`${classes.table} ${className}`}
      style={{ ...Object.fromEntries(labels), '--least-width': minWidth && `${minWidth}px` } as CSSProperties}
      data-blocks={columns.length > 0 || undefined}
      data-card={isOnCard || undefined}
      data-loose={isLoose || undefined}
      data-hover={hasHover || undefined}
      data-facts={isFacts || undefined}
      {...rest}
    >
      {caption && <caption>{caption}</caption>}
      {head && <thead>{head}</thead>}
      {columns.length > 0 && (
        <thead>
          <tr>
            {columns.map((label, column) => {
              // biome-ignore-start lint/suspicious/noArrayIndexKey: two columns may have one name, and none changes its place
              if (label === '') return <td key={column} />;
              return (
                <th key={column} scope="col">
                  {label}
                </th>
              );
              // biome-ignore-end lint/suspicious/noArrayIndexKey: see above
            })}
          </tr>
        </thead>
      )}
      <tbody>{children}</tbody>
      {foot && <tfoot>{foot}</tfoot>}
    </table>
  );
}
