'use client';
import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import { CancelOperationMutation, ContinueOperationMutation } from '@/graphql/operations';
import { mayChangeOperations, useViewer } from '@/session/session';
import { RetryDialog } from './lazy-retry-dialog';
import { notifyOutcome } from './notify';
import type { RetriedOperation } from './retry-dialog';

/**
 * What may be done about an operation as it is: one that goes on is cancelled, one that failed taken up again, and one
 * that waits for people is notified that the work on a node is done.
 */
export function OperationActions({
  operation,
  onRetry,
  onDone,
}: {
  operation: RetriedOperation & { state: string; awaits?: readonly string[] | null };
  /** For a parent that shows the `RetryDialog` itself, because a click in a dialog would close it. */
  onRetry?: () => void;
  onDone?: () => void;
}) {
  const { id, kind, state, awaits } = operation;
  const t = useTranslations('operations');
  const viewer = useViewer();
  const [cancelling, cancel] = useMutation(CancelOperationMutation);
  const [isRetrying, setRetrying] = useState(false);
  const [continuing, proceed] = useMutation(ContinueOperationMutation);
  if (!mayChangeOperations(viewer.role, kind)) return null;
  const settle = (asked: Promise<{ error?: CombinedError }>, failure: string) =>
    notifyOutcome(asked, failure).then(onDone);
  if (state === 'running' || state === 'queued') {
    return (
      <Group gap="xs">
        {(awaits ?? []).map((node) => (
          <Button
            key={node}
            size="compact-xs"
            variant="light"
            onClick={() => settle(proceed({ id, nodes: [node] }), t('continueFailed'))}
            loading={continuing.fetching}
          >
            {t('continue', { node })}
          </Button>
        ))}
        <Button
          size="compact-xs"
          variant="light"
          color="red"
          onClick={() => settle(cancel({ id }), t('cancelFailed'))}
          loading={cancelling.fetching}
        >
          {t('cancel')}
        </Button>
      </Group>
    );
  }
  if (state !== 'failed') return null;
  return (
    <>
      <Button size="compact-xs" variant="light" onClick={onRetry ?? (() => setRetrying(true))}>
        {t('retry')}
      </Button>
      {isRetrying && <RetryDialog operation={operation} onClose={() => setRetrying(false)} onDone={onDone} />}
    </>
  );
}
