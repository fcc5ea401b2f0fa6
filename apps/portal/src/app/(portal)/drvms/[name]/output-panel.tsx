'use client';
import { Group, Paper, Switch, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useEffect, useRef } from 'react';
import { Refusal } from '@/parts/refusal';
import { Heading } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { OutputText } from './output-text';
import { useOutput } from './use-output';

/** Room for the output to come, so that it is in view too. */
const STARTED_HEIGHT = 260;

/** What a program prints, while it runs and after it has ended. */
export default function OutputPanel({
  drvm,
  pid,
  command,
  isJustStarted = false,
}: {
  drvm: string;
  pid: number;
  command: string;
  isJustStarted?: boolean;
}) {
  const t = useTranslations('output');
  const shown = useOutput(drvm, pid);
  const [isFollowing, setFollowing] = useInputState(true);
  const panel = useRef<HTMLDivElement>(null);

  useEffect(() => {
    if (isJustStarted) panel.current?.scrollIntoView({ block: 'center' });
  }, [isJustStarted]);

  return (
    <Paper className="card" p="md" radius="md" component="section" ref={panel}>
      <Group justify="space-between" mb="xs">
        <Group gap="sm">
          <Heading>{t('title', { pid })}</Heading>
          <Text ff="monospace" size="sm" c="dimmed" truncate maw={320}>
            {command}
          </Text>
          {shown.exitCode !== null && (
            <Tag color={shown.exitCode === 0 ? 'teal' : 'orange'}>
              {shown.signal
                ? t('signalled', { signal: shown.signal })
                : t('exited', { code: shown.exitCode })}
            </Tag>
          )}
        </Group>
        <Switch size="sm" label={t('follow')} checked={isFollowing} onChange={setFollowing} />
      </Group>
      <Refusal error={shown.error} />
      {shown.isPartial && (
        <Text size="sm" c="dimmed" mb="xs">
          {t('partial')}
        </Text>
      )}
      <OutputText
        text={shown.text}
        label={t('title', { pid })}
        placeholder={
          shown.error || shown.isPartial ? '' : t(shown.exitCode === null ? 'nothingYet' : 'nothing')
        }
        isFollowing={isFollowing}
        minHeight={isJustStarted ? STARTED_HEIGHT : undefined}
      />
    </Paper>
  );
}
