'use client';
import { List } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation, useSubscription } from 'urql';
import { ProcessesSubscription, StopDrvmMutation } from '@/graphql/drvm';
import { ConfirmDialog } from '@/parts/confirm-dialog';

const MAX_SHOWN = 8;

/** Confirms the stop of a DRVM, and lists the processes that will end. */
export default function StopDialog({
  drvm: { id, name, state, suspended },
  onStarted,
  onClose,
}: {
  drvm: { id: string; name: string; state: string; suspended?: unknown };
  onStarted: (operation: string) => void;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('drvm.stopping');
  const [, stop] = useMutation(StopDrvmMutation);
  const [{ data }] = useSubscription({
    query: ProcessesSubscription,
    variables: { drvm: id, words: '', after: 0, order: 'cpu', first: MAX_SHOWN },
    pause: state !== 'running' && state !== 'degraded',
  });
  const page = data?.processPage;
  const act = async (): ReturnType<typeof stop> => {
    const response = await stop({ id });
    if (response.data) onStarted(response.data.stopDrvm.id);
    return response;
  };
  return (
    <ConfirmDialog
      title={t('title', { name })}
      what={t(suspended ? 'suspended' : 'what')}
      does={t('does')}
      act={act}
      onClose={onClose}
    >
      {page && page.all > 0 && (
        <List size="sm" aria-label={t('processes')} style={{ overflowWrap: 'anywhere' }}>
          {page.processes.map((process) => (
            <List.Item key={process.pid}>
              {[process.pid, process.account, process.command.slice(0, 120)].filter(Boolean).join(' · ')}
            </List.Item>
          ))}
          {page.all > MAX_SHOWN && <List.Item>{t('more', { count: page.all - MAX_SHOWN })}</List.Item>}
        </List>
      )}
    </ConfirmDialog>
  );
}
