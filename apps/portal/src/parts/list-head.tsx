import { Group } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import { ActionButton } from './buttons';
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
        <ActionButton icon={IconPlus} size="xs" variant="light" onClick={onCreate}>
          {create}
        </ActionButton>
      )}
    </Group>
  );
}
