'use client';
import { Group, Paper, Switch, Text, Title } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useEffect, useMemo, useRef, useState } from 'react';
import { Refusal } from '@/parts/refusal';
import { styledOutput } from '@/parts/styled-output';
import { Tag } from '@/parts/tag';
import { useOutput } from './use-output';

/** What a program prints, while it runs and after it has ended. */
export function OutputPanel({ drvm, pid, command }: { drvm: string; pid: number; command: string }) {
  const t = useTranslations('output');
  const shown = useOutput(drvm, pid);
  const runs = useMemo(() => styledOutput(shown.text), [shown.text]);
  const [isFollowing, setFollowing] = useState(true);
  const panel = useRef<HTMLPreElement>(null);

  // biome-ignore lint/correctness/useExhaustiveDependencies: new text is what moves the view
  useEffect(() => {
    if (isFollowing && panel.current) panel.current.scrollTop = panel.current.scrollHeight;
  }, [shown.text, isFollowing]);

  return (
    <Paper className="card" p="md" radius="md" component="section">
      <Group justify="space-between" mb="xs">
        <Group gap="sm">
          <Title order={2} fz={18}>
            {t('title', { pid })}
          </Title>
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
        <Switch
          size="sm"
          label={t('follow')}
          checked={isFollowing}
          onChange={(event) => setFollowing(event.currentTarget.checked)}
        />
      </Group>
      <Refusal error={shown.error} />
      {shown.isPartial && (
        <Text size="sm" c="dimmed" mb="xs">
          {t('partial')}
        </Text>
      )}
      <pre
        className="output"
        ref={panel}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
        tabIndex={0}
        role="log"
        aria-label={t('title', { pid })}
        data-testid="output"
      >
        {shown.text === '' &&
          !shown.error &&
          !shown.isPartial &&
          t(shown.exitCode === null ? 'nothingYet' : 'nothing')}
        {runs.map(({ text, style }, index) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: runs of text have no identity or state
          <span key={index} style={style}>
            {text}
          </span>
        ))}
      </pre>
    </Paper>
  );
}
