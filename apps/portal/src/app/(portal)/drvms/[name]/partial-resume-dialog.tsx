import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { ResumeDrvmMutation, StartDrvmMutation } from '@/graphql/drvm';
import { FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';

/** Starts a suspended DRVM without some of its tasks, or without all its programs if they are saved in one image. */
export default function PartialResumeDialog({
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
  const [, resume] = useMutation(ResumeDrvmMutation);
  const [, start] = useMutation(StartDrvmMutation);
  const act = async ({ text }: FormValues) => {
    const { data, error } = isPerTask
      ? await resume({ id, without: text('without').match(/\d+/g)?.map(Number) })
      : await start({ id, discardPrograms: true });
    if (data) onStarted('resumeDrvm' in data ? data.resumeDrvm.id : data.startDrvm.id);
    return { error };
  };
  return (
    <FormDialog title={t('title')} what={t('effect')} does={t('title')} isNarrow act={act} onClose={onClose}>
      {isPerTask && (
        <TextInput
          name="without"
          label={t('pids')}
          required
          pattern=" *[0-9]{1,9}([, ]+[0-9]{1,9})* *"
          data-autofocus
        />
      )}
    </FormDialog>
  );
}
