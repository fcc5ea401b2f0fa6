import { UnstyledButton } from '@mantine/core';
import { IconDots } from '@tabler/icons-react';
import type { ComponentProps, ReactNode } from 'react';
import { Menu } from './menu';
import classes from './row-menu.module.css';

/** What may be done with the thing of a row. The children are items of a menu. */
export function RowMenu({ label, children }: { label: string; children: ReactNode }) {
  return (
    <Menu
      label={label}
      target={(props) => (
        <UnstyledButton className={classes.more} aria-label={label} {...props}>
          <IconDots size={18} aria-hidden />
        </UnstyledButton>
      )}
    >
      {children}
    </Menu>
  );
}

/** A `RowMenu` in a cell of its own. */
export function MenuCell(menu: ComponentProps<typeof RowMenu>): ReactNode {
  return (
    <td>
      <RowMenu {...menu} />
    </td>
  );
}
