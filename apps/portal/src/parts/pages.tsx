import { Button, Group, type GroupProps, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode } from 'react';

/** Which of those found are shown, and the way to the others. */
export function Pages({
  after,
  before,
  shown,
  found,
  size,
  onAfter,
}: {
  /** So many are passed over, as was asked for. */
  after: number;
  /** So many come before those shown. */
  before: number;
  shown: number;
  found: number;
  /** Of a page. */
  size: number;
  onAfter: (after: number) => void;
}) {
  const t = useTranslations('pages');
  return (
    <Group mt="xs" justify="space-between">
      <Text size="sm" c="dimmed" role="status">
        {t('range', { first: Math.min(before + 1, found), last: before + shown, found })}
      </Text>
      <PageButtons
        onBefore={after > 0 && (() => onAfter(Math.max(0, after - size)))}
        onAfter={after + size < found && (() => onAfter(after + size))}
      />
    </Group>
  );
}

/** To the previous page and the next. A button is disabled while its handler is false. */
export function PageButtons({
  onBefore,
  onAfter,
  ...group
}: GroupProps & Record<'onBefore' | 'onAfter', (() => void) | false>): ReactNode {
  const t = useTranslations('pages');
  return (
    <Group gap="xs" {...group}>
      <Button size="xs" variant="default" disabled={!onBefore} onClick={onBefore || undefined}>
        {t('before')}
      </Button>
      <Button size="xs" variant="default" disabled={!onAfter} onClick={onAfter || undefined}>
        {t('after')}
      </Button>
    </Group>
  );
}
