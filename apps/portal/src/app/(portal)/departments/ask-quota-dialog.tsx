'use client';
import { NativeSelect, Textarea } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { RequestQuotaMutation } from '@/graphql/quota-requests';
import { METRICS } from '@/parts/amounts';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import { notifyDone } from '@/parts/notify';
import { AmountFields, amountsOf, typedOf } from './amount-fields';

/** A department asks for more than its quota allows, and gives a reason. */
export default function AskQuotaDialog({
  departments,
  ...ends
}: DialogEnds & {
  /** For which one may ask; the first is chosen. */
  departments: readonly string[];
}) {
  const t = useTranslations('quotaRequests');
  const [tenant, setTenant] = useInputState(departments[0] ?? '');
  const [typed, setTyped] = useState(typedOf());
  const [reason, setReason] = useInputState('');
  const [, ask] = useMutation(RequestQuotaMutation);
  const isWhole = reason.trim() !== '' && METRICS.some((metric) => Number(typed[metric]) > 0);
  const act = async () => {
    const { error } = await ask({ more: amountsOf(typed), reason, tenant });
    if (!error) notifyDone(t('asked'), t('askedHint'));
    return { error };
  };
  return (
    <FormDialog
      title={t('ask')}
      what={t('askHint')}
      does={t('ask')}
      isNarrow
      isDisabled={!isWhole}
      act={act}
      {...ends}
    >
      {departments.length > 1 && (
        <NativeSelect label={t('department')} data={[...departments]} value={tenant} onChange={setTenant} />
      )}
      <AmountFields typed={typed} onType={setTyped} />
      <Textarea
        label={t('reason')}
        name="reason"
        description={t('reasonHint')}
        required
        autosize
        minRows={2}
        maxLength={1000}
        value={reason}
        onChange={setReason}
      />
    </FormDialog>
  );
}
