import { Button, Group } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import { Heading } from './small';

/** Above a list of a screen: what it is of, and the button that adds to it, for who may. */
export function ListHead({
  title,
  create,
  onCreate,
}: {
  title: string;
  create: string;
  onCreate: (() => void) | false;
}) {
  return (
    <Group justify="space-between">
      <Heading>{title}</Heading>
      {onCreate && (
        <Button size="xs" variant="light" leftSection={<IconPlus size={16} aria-hidden />} onClick={onCreate}>
          {create}
        </Button>
      )}
    </Group>
  );
}
