import {
  Button,
  type ButtonProps,
  type ElementProps,
  Text,
  type TextProps,
  Title,
  type TitleProps,
} from '@mantine/core';
import type { ReactNode } from 'react';

/** A remark, or the words of an empty list. */
export function Note({ children }: { children: ReactNode }): ReactNode {
  return (
    <Text size="sm" c="dimmed" style={{ overflowWrap: 'anywhere' }}>
      {children}
    </Text>
  );
}

/** A smaller, dimmed line beside a name or a value. */
export function Detail(props: TextProps & ElementProps<'p', keyof TextProps>): ReactNode {
  return <Text size="xs" c="dimmed" {...props} />;
}

/** A line in bold. */
export function Strong(props: TextProps & ElementProps<'p', keyof TextProps>): ReactNode {
  return <Text size="sm" fw={600} {...props} />;
}

/** The title of a part of a screen. */
export function Heading(props: TitleProps): ReactNode {
  return <Title order={2} fz={18} {...props} />;
}

/** An action of a section or a row. */
export function SmallButton(props: ButtonProps & { onClick: () => void; 'aria-label'?: string }): ReactNode {
  return <Button size="compact-sm" variant="light" {...props} />;
}

/** A row of a `Table` with `isFacts`. */
export function Fact({ name, children }: { name: string; children: ReactNode }): ReactNode {
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{children}</td>
    </tr>
  );
}
