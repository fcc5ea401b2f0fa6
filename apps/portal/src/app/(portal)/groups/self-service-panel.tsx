'use client';
import { Button, Checkbox, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { SelfServiceQuery as Known } from '@/gen/graphql';
import { SelfServiceQuery, SetSelfServiceMutation } from '@/graphql/groups';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Section } from '@/parts/section';
import { useAsked } from '@/parts/use-asked';
import { AmountFields, type TypedAmounts } from '../departments/amount-fields';

type Quota = Known['selfService']['personalQuota'];

/** Whether members create DRVMs from the department's templates, and how much each may own. */
export function SelfServicePanel({ tenant, mayManage }: { tenant: string; mayManage: boolean }) {
  const t = useTranslations('groups.selfService');
  const { amount } = useAmounts();
  const { data, error, refresh } = useAsked({ query: SelfServiceQuery, variables: { tenant } });
  const [isChanging, setChanging] = useState(false);
  if (!data) return <Awaited error={error} onRetry={refresh} height={80} />;
  const quota = data.selfService.personalQuota;
  const limits = METRICS.flatMap((metric) => {
    const limit = quota?.[metric];
    return typeof limit === 'number' ? [amount(metric, limit)] : [];
  });
  return (
    <Section
      title={t('title')}
      aside={
        mayManage && (
          <Button variant="default" onClick={() => setChanging(true)}>
            {t('change')}
          </Button>
        )
      }
    >
      <Text size="sm">
        {quota ? t('on', { quota: [t('drvms', { count: quota.drvms }), ...limits].join(' · ') }) : t('off')}
      </Text>
      {isChanging && (
        <QuotaDialog
          tenant={tenant}
          quota={quota}
          onClose={() => {
            setChanging(false);
            refresh();
          }}
        />
      )}
    </Section>
  );
}

function QuotaDialog({ tenant, quota, onClose }: { tenant: string; quota: Quota; onClose: () => void }) {
  const t = useTranslations('groups.selfService');
  const [isOn, setOn] = useState(true);
  const [drvms, setDrvms] = useState<Quantity>(quota?.drvms ?? 1);
  const [amounts, setAmounts] = useState<TypedAmounts>({
    cpu: quota?.cpu ?? '',
    memoryMiB: quota?.memoryMiB ?? '',
    diskGiB: quota?.diskGiB ?? '',
  });
  const [{ error, fetching }, set] = useMutation(SetSelfServiceMutation);
  const submit = async () => {
    const limits = Object.fromEntries(
      METRICS.map((metric) => [metric, amounts[metric] === '' ? null : Number(amounts[metric])]),
    );
    if (!(await set({ tenant, quota: isOn ? { drvms: Number(drvms), ...limits } : null })).error) onClose();
  };
  return (
    <Dialog title={t('title')} onClose={onClose}>
      <Form onSubmit={submit}>
        <Checkbox
          label={t('allow')}
          checked={isOn}
          onChange={(event) => setOn(event.currentTarget.checked)}
        />
        {isOn && (
          <>
            <QuantityInput
              kind="whole"
              label={t('count')}
              value={drvms}
              onChange={setDrvms}
              min={1}
              required
            />
            <AmountFields typed={amounts} onType={setAmounts} />
            <Text size="xs" c="dimmed">
              {t('noLimit')}
            </Text>
          </>
        )}
        <FormEnd error={error} does={t('save')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
