'use client';
import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ContinueOperationMutation } from '@/graphql/operations';
import { mayChangeOperations, useViewer } from '@/session/session';
import { notifyOutcome } from './notify';
import { OperationDialog, type OperationRequest } from './operation-dialog';

/**
 * What may be done about an operation as it is: one that goes on is cancelled, one that failed taken up again, and one
 * that waits for people is notified that the work on a node is done.
 */
export function OperationActions({
  operation,
  onRequest,
  onDone,
}: {
  operation: OperationRequest['operation'] & { state: string; awaits?: readonly string[] | null };
  /** For a parent that shows the `OperationDialog` itself, because a click in a dialog would close it. */
  onRequest?: (request: OperationRequest) => void;
  onDone?: () => void;
}) {
  const { id, kind, state, awaits } = operation;
  const t = useTranslations('operations');
  const viewer = useViewer();
  const [request, setRequest] = useState<OperationRequest>();
  const [continuing, proceed] = useMutation(ContinueOperationMutation);
  const action = state === 'failed' ? 'retry' : state === 'running' || state === 'queued' ? 'cancel' : null;
  if (action === null || !mayChangeOperations(viewer.role, kind)) return null;
  return (
    <Group gap="xs">
      {action === 'cancel' &&
        awaits?.map((node) => (
          <Button
            key={node}
            size="compact-xs"
            variant="light"
            onClick={() => notifyOutcome(proceed({ id, nodes: [node] }), t('continueFailed')).then(onDone)}
            loading={continuing.fetching}
          >
            {t('continue', { node })}
          </Button>
        ))}
      <Button
        size="compact-xs"
        variant="light"
        color={action === 'cancel' ? 'red' : undefined}
        onClick={() => (onRequest ?? setRequest)({ operation, action })}
      >
        {t(action)}
      </Button>
      {request && <OperationDialog {...request} onClose={() => setRequest(undefined)} onDone={onDone} />}
    </Group>
  );
}
