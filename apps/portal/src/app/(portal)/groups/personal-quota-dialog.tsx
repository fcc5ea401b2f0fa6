'use client';
import { Checkbox } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { SelfServiceQuery } from '@/gen/graphql';
import { SetSelfServiceMutation } from '@/graphql/groups';
import { FormDialog } from '@/parts/form-dialog';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Detail } from '@/parts/small';
import { useBase } from '@/parts/use-edits';
import { AmountFields, limitsOf, typedOf } from '../departments/amount-fields';

type Quota = SelfServiceQuery['selfService']['personalQuota'];

export default function PersonalQuotaDialog({
  tenant,
  quota,
  onClose,
}: {
  tenant: string;
  quota: Quota;
  onClose: () => void;
}) {
  const t = useTranslations('groups.selfService');
  const [isOn, setOn] = useInputState(true);
  const [drvms, setDrvms] = useState<Quantity>(quota?.drvms ?? 1);
  const [amounts, setAmounts] = useState(typedOf(quota));
  const [, set] = useMutation(SetSelfServiceMutation);
  const base = useBase(quota && { drvms: quota.drvms, ...limitsOf(typedOf(quota)) });
  const act = () =>
    set({ tenant, base, quota: isOn ? { drvms: Number(drvms), ...limitsOf(amounts) } : null });
  return (
    <FormDialog title={t('title')} does={t('save')} isNarrow act={act} onClose={onClose}>
      <Checkbox label={t('allow')} checked={isOn} onChange={setOn} />
      {isOn && (
        <>
          <QuantityInput kind="whole" label={t('count')} value={drvms} onChange={setDrvms} min={1} required />
          <AmountFields typed={amounts} onType={setAmounts} />
          <Detail>{t('noLimit')}</Detail>
        </>
      )}
    </FormDialog>
  );
}
