'use client';
import { NativeSelect, Text, Textarea } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { RequestQuotaMutation } from '@/graphql/quota-requests';
import { METRICS } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form } from '@/parts/form';
import { notifyDone } from '@/parts/notify';
import { Refusal } from '@/parts/refusal';
import { AmountFields, amountsOf, typedOf } from './amount-fields';

/** A department asks for more than its quota allows, and gives a reason. */
export default function AskQuotaDialog({
  departments,
  onClose,
  onDone,
}: {
  /** For which one may ask; the first is chosen. */
  departments: readonly string[];
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('quotaRequests');
  const [tenant, setTenant] = useInputState(departments[0] ?? '');
  const [typed, setTyped] = useState(typedOf());
  const [reason, setReason] = useInputState('');
  const [{ fetching, error }, ask] = useMutation(RequestQuotaMutation);
  const isWhole = reason.trim() !== '' && METRICS.some((metric) => Number(typed[metric]) > 0);
  const submit = async () => {
    const response = await ask({ more: amountsOf(typed), reason, tenant });
    if (response.error) return;
    notifyDone(t('asked'), t('askedHint'));
    onDone();
    onClose();
  };
  return (
    <Dialog onClose={onClose} title={t('ask')}>
      <Form onSubmit={submit}>
        <Text size="sm">{t('askHint')}</Text>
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
        <Refusal error={error} />
        <DialogButtons onClose={onClose} type="submit" loading={fetching} disabled={!isWhole}>
          {t('ask')}
        </DialogButtons>
      </Form>
    </Dialog>
  );
}
