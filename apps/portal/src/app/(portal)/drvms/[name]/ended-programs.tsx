'use client';
import { Button, Group, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { Note } from '@/parts/small';

/** Programs that have ended, newest first. Choosing one shows its output. */
export function EndedPrograms({
  programs,
  chosenPid,
  onChoose,
}: {
  programs: readonly { pid: number; command: string }[];
  chosenPid: number | null;
  onChoose: (pid: number) => void;
}) {
  const t = useTranslations('output');
  if (programs.length === 0) return null;
  return (
    <Group gap="xs" mt="sm" role="group" aria-label={t('ended')}>
      <Note>{t('ended')}</Note>
      {programs.map(({ pid, command }) => (
        <Button
          key={pid}
          size="compact-sm"
          maw={240}
          variant={pid === chosenPid ? 'light' : 'default'}
          aria-pressed={pid === chosenPid}
          title={command}
          onClick={() => onChoose(pid)}
        >
          <Text span truncate ff="monospace" size="xs">
            {pid} {command}
          </Text>
        </Button>
      ))}
    </Group>
  );
}
