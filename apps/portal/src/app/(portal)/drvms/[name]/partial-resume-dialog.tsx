import { Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ResumeDrvmMutation, StartDrvmMutation } from '@/graphql/drvm';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';

/** Starts a suspended DRVM without some of its tasks, or without all its programs if they are saved in one image. */
export function PartialResumeDialog({
  id,
  isPerTask,
  onStarted,
  onClose,
}: {
  id: string;
  isPerTask: boolean;
  onStarted: (operation: string) => void;
  onClose: () => void;
}) {
  const t = useTranslations(isPerTask ? 'drvm.withoutTasks' : 'drvm.withoutPrograms');
  const [pids, setPids] = useState('');
  const [resuming, resume] = useMutation(ResumeDrvmMutation);
  const [starting, start] = useMutation(StartDrvmMutation);
  const { error, fetching } = isPerTask ? resuming : starting;
  const submit = async () => {
    const operation = isPerTask
      ? (await resume({ id, without: pids.match(/\d+/g)?.map(Number) })).data?.resumeDrvm
      : (await start({ id, discardPrograms: true })).data?.startDrvm;
    if (!operation) return;
    onStarted(operation.id);
    onClose();
  };
  return (
    <Dialog title={t('title')} onClose={onClose}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('effect')}</Text>
        {isPerTask && (
          <TextInput
            name="without"
            label={t('pids')}
            required
            pattern=" *[0-9]{1,9}([, ]+[0-9]{1,9})* *"
            value={pids}
            onChange={(event) => setPids(event.currentTarget.value)}
            data-autofocus
          />
        )}
        <FormEnd error={error} does={t('title')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
