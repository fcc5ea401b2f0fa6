'use client';
import { Button, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import type { ProcessFieldsFragment as Process } from '@/gen/graphql';
import { KillProcessMutation } from '@/graphql/drvm';
import { useErrorText } from '@/i18n/use-error-text';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { notifyDone } from '@/parts/notify';

interface Props extends NonNullable<Process['checkpoints']> {
  drvm: string;
  pid: number;
  mayChange: boolean;
}

/** The last periodic checkpoint of a task. If the task is held, says why and offers to resume it. */
export default function CheckpointNote({ drvm, pid, mayChange, lastAt, ...why }: Props): ReactNode {
  const [failure, held] = [why.failureText ?? why.failure, why.heldText ?? why.held];
  const translate = useErrorText();
  const t = useTranslations('processes');
  const format = useFormatter();
  const [, kill] = useMutation(KillProcessMutation);
  const [isAsking, setIsAsking] = useState(false);
  const last = lastAt
    ? t('lastCheckpoint', {
        at: format.dateTime(new Date(lastAt), { dateStyle: 'short', timeStyle: 'short' }),
      })
    : t('noCheckpoint');
  if (!held)
    return (
      <Text
        size="xs"
        c={failure ? 'red' : 'dimmed'}
        maw={220}
        lineClamp={3}
        title={failure ? translate(failure) : undefined}
      >
        {last} {failure && t('checkpointFailed', { reason: translate(failure) })}
      </Text>
    );
  return (
    <>
      <Text size="xs" c="red" miw={160} maw={260} style={{ overflowWrap: 'anywhere' }}>
        {last} {t('checkpointHeld', { reason: translate(held) })}
      </Text>
      {mayChange && (
        <Button
          size="compact-xs"
          variant="light"
          mt={4}
          onClick={() => setIsAsking(true)}
          aria-label={t('resumeThis', { pid })}
        >
          {t('resume')}
        </Button>
      )}
      {isAsking && (
        <ConfirmDialog
          title={t('resumeThis', { pid })}
          what={t('resumeWhat')}
          does={t('resume')}
          act={() => kill({ drvm, pid, signal: 'SIGCONT' })}
          onClose={() => setIsAsking(false)}
          onDone={() => notifyDone(t('resuming', { pid }))}
        />
      )}
    </>
  );
}
