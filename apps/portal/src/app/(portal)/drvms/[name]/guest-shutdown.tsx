'use client';
import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { StopDrvmMutation } from '@/graphql/drvm';
import { ConfigureGuestsMutation } from '@/graphql/guests';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { notifyOutcome } from '@/parts/notify';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';

/** The shutdown timeout of a DRVM's guests, and the stop that does not wait for it. */
export default function GuestShutdown({
  drvm,
  seconds,
  onStop,
}: {
  drvm: string;
  seconds: number;
  onStop: (operation: string) => void;
}): ReactNode {
  const t = useTranslations('guests');
  const [typed, setTyped] = useState<Quantity>(seconds);
  const [isAsked, setAsked] = useState(false);
  const [{ fetching }, configure] = useMutation(ConfigureGuestsMutation);
  const [, stop] = useMutation(StopDrvmMutation);
  const save = (): Promise<void> =>
    notifyOutcome(
      configure({ drvm, shutdownSeconds: Number(typed) }),
      t('timeout.failed'),
      t('timeout.saved'),
    );
  const forceStop = async (): ReturnType<typeof stop> => {
    const response = await stop({ id: drvm, force: true });
    if (response.data) onStop(response.data.stopDrvm.id);
    return response;
  };
  return (
    <Group mt="sm" align="flex-end">
      <QuantityInput
        kind="whole"
        label={t('timeout.label')}
        description={t('timeout.hint')}
        value={typed}
        onChange={setTyped}
        min={1}
      />
      <Button variant="default" loading={fetching} disabled={!(Number(typed) >= 1)} onClick={save}>
        {t('timeout.save')}
      </Button>
      <Button variant="default" ml="auto" onClick={() => setAsked(true)}>
        {t('forceStop.does')}
      </Button>
      {isAsked && (
        <ConfirmDialog
          title={t('forceStop.title')}
          what={t('force.what')}
          does={t('forceStop.does')}
          act={forceStop}
          onClose={() => setAsked(false)}
        />
      )}
    </Group>
  );
}
