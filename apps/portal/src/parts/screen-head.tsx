import { Group, Text, Title } from '@mantine/core';
import type { ReactNode } from 'react';

/** The name of a screen, what it is about, and beside it what may be done there. */
export function ScreenHead({
  title,
  what,
  isTab = false,
  children,
}: {
  title: ReactNode;
  what?: ReactNode;
  /** It stands below the header of its screen. */
  isTab?: boolean;
  children?: ReactNode;
}) {
  return (
    <Group justify="space-between" align={what ? 'flex-start' : 'center'}>
      <div>
        <Title order={isTab ? 2 : 1} fz={isTab ? 18 : 26}>
          {title}
        </Title>
        {what && (
          <Text c="dimmed" size={isTab ? 'sm' : undefined} maw={720} style={{ textWrap: 'pretty' }}>
            {what}
          </Text>
        )}
      </div>
      {children}
    </Group>
  );
}
