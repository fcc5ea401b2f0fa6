import { Group } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import { ActionButton } from './buttons';
import { Heading } from './small';

/** Above a list of a screen: what it is of, and the button that adds to it, for who may. */
export function ListHead({
  title,
  create,
  onCreate,
  isCreating,
}: {
  title: string;
  create: string;
  onCreate: (() => void) | false;
  /** For an action without a dialog: the button takes no second click meanwhile. */
  isCreating?: boolean;
}) {
  return (
    <Group justify="space-between">
      <Heading>{title}</Heading>
      {onCreate && (
        <ActionButton icon={IconPlus} size="xs" variant="light" loading={isCreating} onClick={onCreate}>
          {create}
        </ActionButton>
      )}
    </Group>
  );
}
