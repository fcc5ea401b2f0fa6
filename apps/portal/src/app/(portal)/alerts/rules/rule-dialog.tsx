import { Checkbox, NativeSelect, SimpleGrid, Stack, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeAlertRuleMutation, CreateAlertRuleMutation } from '@/graphql/alert-rules';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { editsOf } from '@/parts/use-edits';
import { useViewer } from '@/session/session';
import { useMetricWords } from '../use-metric-words';
import type { Rule, Webhook } from './rules-panel';

const OF_DEPARTMENTS = [
  'drvm.cpu',
  'drvm.memory',
  'drvm.degraded',
  'drvm.unprotected',
  'checkpoint.failed',
  'drvm.disk',
  'tenant.quota',
  'operation.failed',
  'webhook.dead',
  'backup.failed',
  'certificate.expiry',
];
const OF_NODES = [
  'node.down',
  'node.cpu',
  'node.memory',
  'node.disk',
  'node.quarantine',
  'node.unhealthy',
  'power.failed',
  'database.restored',
  'server.down',
];
const SEVERITIES = ['info', 'warning', 'critical'] as const;
const MINUTE_S = 60;

/** @param rule that is changed; null: a new one */
export default function RuleDialog({
  rule,
  webhooks,
  lacksMail,
  ...ends
}: DialogEnds & { rule: Rule | null; webhooks: readonly Webhook[]; lacksMail: boolean }) {
  const t = useTranslations('alertRules');
  const tAlerts = useTranslations('alerts');
  const metricWords = useMetricWords();
  const viewer = useViewer();
  const metrics = viewer.tenant ? OF_DEPARTMENTS : [...OF_NODES, ...OF_DEPARTMENTS];
  const [typed, setTyped] = useState({
    comparison: rule?.comparison ?? 'above',
    threshold: (rule?.threshold ?? 90) as Quantity,
    clearThreshold: (rule?.clearThreshold ?? '') as Quantity,
    minutes: (rule ? rule.forSeconds / MINUTE_S : 5) as Quantity,
    severity: rule?.severity ?? 'warning',
    webhooks: rule?.webhooks ?? [],
  });
  const type = (some: Partial<typeof typed>) => setTyped((before) => ({ ...before, ...some }));
  const [, create] = useMutation(CreateAlertRuleMutation);
  const [, change] = useMutation(ChangeAlertRuleMutation);
  const act = ({ text, words }: FormValues) => {
    const { comparison, severity } = typed;
    const input = {
      threshold: Number(typed.threshold),
      clearThreshold: Number(typed.clearThreshold === '' ? typed.threshold : typed.clearThreshold),
      forSeconds: Math.round(Number(typed.minutes) * MINUTE_S),
      severity,
      mailTo: words('mailTo'),
      webhooks: typed.webhooks,
    };
    return rule
      ? change({ rule: rule.id, input: editsOf(rule, input) })
      : create({ input: { name: text('name'), metric: text('metric'), comparison, ...input } });
  };
  // A webhook serves its own department; a cluster-wide one serves only the cluster's rules.
  const own = webhooks.filter((each) => each.tenant === (rule ? rule.tenant : viewer.tenant));
  return (
    <FormDialog
      title={rule ? t('changeOf', { name: rule.name }) : t('create')}
      does={t(rule ? 'keep' : 'create')}
      act={act}
      {...ends}
    >
      {!rule && (
        <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
          <TextInput label={t('name')} name="name" required data-autofocus />
          <NativeSelect
            label={t('metric')}
            name="metric"
            data={metrics.map((value) => ({ value, label: metricWords(value) }))}
          />
        </SimpleGrid>
      )}
      <SimpleGrid cols={{ base: 1, xs: 3 }} className="fields">
        {rule ? (
          <Text size="sm" style={{ alignSelf: 'end' }}>
            {metricWords(rule.metric)}
          </Text>
        ) : (
          <NativeSelect
            label={t('comparison')}
            data={['above', 'below'].map((value) => ({ value, label: t(`comparisons.${value}`) }))}
            value={typed.comparison}
            onChange={(event) => type({ comparison: event.currentTarget.value })}
          />
        )}
        <QuantityInput
          kind="number"
          label={t('threshold')}
          name="threshold"
          required
          value={typed.threshold}
          onChange={(threshold) => type({ threshold })}
        />
        <QuantityInput
          kind="number"
          label={t('clears')}
          name="clearThreshold"
          placeholder={String(typed.threshold)}
          value={typed.clearThreshold}
          onChange={(clearThreshold) => type({ clearThreshold })}
        />
      </SimpleGrid>
      <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
        <QuantityInput
          kind="number"
          required
          withAsterisk={false}
          label={t('minutes')}
          min={0}
          value={typed.minutes}
          onChange={(minutes) => type({ minutes })}
        />
        <NativeSelect
          label={t('severity')}
          data={SEVERITIES.map((value) => ({ value, label: tAlerts(`severities.${value}`) }))}
          value={typed.severity}
          onChange={(event) => type({ severity: event.currentTarget.value })}
        />
      </SimpleGrid>
      <TextInput
        label={t('mailTo')}
        name="mailTo"
        description={t(lacksMail ? 'noMailServer' : 'mailToHint')}
        defaultValue={rule?.mailTo.join(', ')}
      />
      {own.length > 0 && (
        <Checkbox.Group
          label={t('webhooks')}
          value={typed.webhooks}
          onChange={(chosen) => type({ webhooks: chosen })}
        >
          <Stack gap={6} mt={6}>
            {own.map(({ id, url, description }) => (
              <Checkbox key={id} value={id} label={description || url} />
            ))}
          </Stack>
        </Checkbox.Group>
      )}
    </FormDialog>
  );
}
