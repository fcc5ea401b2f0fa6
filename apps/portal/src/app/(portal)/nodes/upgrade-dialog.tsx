'use client';
import { Checkbox, List, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import { UpgradeNodesMutation, UpgradePlanQuery } from '@/graphql/node-settings';
import { Awaited } from '@/parts/awaited';
import { Dialog } from '@/parts/dialog';
import { useDrainLimit } from '@/parts/drain-limit';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useWords } from '@/parts/use-words';

export default function UpgradeDialog({ onClose }: { onClose: () => void }): ReactNode {
  const t = useTranslations('nodes.upgrade');
  const { cannotLeave } = useWords();
  const [allowUnprotected, setAllowUnprotected] = useInputState(false);
  const { limit, fields } = useDrainLimit();
  const { data, error } = usePolledQuery({
    query: UpgradePlanQuery,
    variables: { allowUnprotected, suspend: limit.suspend },
    requestPolicy: 'network-only',
  });
  const [, upgrade] = useMutation(UpgradeNodesMutation);
  const plan = data?.upgradePlan;
  const due = plan?.nodes.filter(({ action }) => action !== 'none') ?? [];
  const submit = async ({ isChecked }: FormValues) => {
    const restart = plan?.restarts.map(({ drvmId }) => drvmId).filter(isChecked);
    const response = await upgrade({
      input: { allowUnprotected, confirmEach: isChecked('confirmEach'), restart, ...limit },
    });
    return { error: response.error, operationId: response.data?.upgradeNodes.id };
  };
  if (plan && due.length + plan.restarts.length === 0 && !plan.operation)
    return (
      <Dialog title={t('does')} onClose={onClose}>
        <Text size="sm">{t('current', { version: plan.version })}</Text>
      </Dialog>
    );
  return (
    <FormDialog
      title={t('does')}
      what={plan && t('what', { version: plan.version })}
      does={t(plan?.operation ? 'resume' : 'does')}
      act={submit}
      onClose={onClose}
    >
      {!plan && <Awaited error={error} height={80} />}
      <List size="sm">
        {due.map(({ id, name, agentVersion, action }) => (
          <List.Item key={id}>
            <b>{name}</b> ({agentVersion}): {t(`actions.${action}`)}
          </List.Item>
        ))}
      </List>
      {plan?.restarts.map(({ drvmId, drvm, tenant, processes, ...stay }) => (
        <Checkbox
          key={drvmId}
          name={drvmId}
          label={t('restart', { drvm, tenant, processes })}
          description={cannotLeave(stay)}
        />
      ))}
      {fields}
      <Checkbox name="confirmEach" label={t('confirmEach')} />
      <Checkbox label={t('allowUnprotected')} checked={allowUnprotected} onChange={setAllowUnprotected} />
    </FormDialog>
  );
}
