import { Alert, Text } from '@mantine/core';
import { IconBell, IconBellOff, IconPencil, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { AlertRulesQuery as KnownRules, WebhooksQuery as KnownWebhooks } from '@/gen/graphql';
import { AlertRulesQuery, ChangeAlertRuleMutation, DeleteAlertRuleMutation } from '@/graphql/alert-rules';
import { SiteQuery } from '@/graphql/session';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { byName } from '@/parts/by-name';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListHead } from '@/parts/list-head';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { notifyOutcome } from '@/parts/notify';
import { MenuCell } from '@/parts/row-menu';
import { Detail, Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useMetricWords } from '../use-metric-words';

const RuleDialog = dynamic(() => import('./rule-dialog'), { ssr: false });
const SHOWN = 500;

export type Rule = KnownRules['alertRules']['nodes'][number];
export type Webhook = KnownWebhooks['webhooks']['nodes'][number];

/** Alert rules: metric, threshold and recipients. */
export function RulesPanel({ webhooks, mayChange }: { webhooks: readonly Webhook[]; mayChange: boolean }) {
  const t = useTranslations('alertRules');
  const tAlerts = useTranslations('alerts');
  const format = useFormatter();
  const { duration } = useAmounts();
  const metricWords = useMetricWords();
  const { data, error, refresh } = usePolledQuery({ query: AlertRulesQuery, variables: { first: SHOWN } });
  const site = usePolledQuery({ query: SiteQuery, requestPolicy: 'cache-and-network' }).data?.site;
  const lacksMail = site?.sendsMail === false;
  const [changed, setChanged] = useState<{ rule: Rule | null } | null>(null);
  const [removed, setRemoved] = useState<Rule | null>(null);
  const [, change] = useMutation(ChangeAlertRuleMutation);
  const [, remove] = useMutation(DeleteAlertRuleMutation);
  const turn = ({ id, name, enabled }: Rule) =>
    notifyOutcome(change({ rule: id, input: { enabled: !enabled } }), t('notChanged', { name })).then(
      refresh,
    );
  const recipientsOf = ({ mailTo, webhooks: ids }: Rule) =>
    [...mailTo, ...webhooks.filter(({ id }) => ids.includes(id)).map(({ url }) => new URL(url).host)].join(
      ', ',
    );
  const rules = data && [...data.alertRules.nodes].sort((a, b) => byName(a.name, b.name));
  return (
    <>
      <ListHead
        title={t('rules')}
        create={t('create')}
        onCreate={mayChange && (() => setChanged({ rule: null }))}
      />
      {lacksMail && rules?.some(({ enabled, mailTo }) => enabled && mailTo.length > 0) && (
        <Alert color="orange">{t('noMailServer')}</Alert>
      )}
      {!rules ? (
        <Awaited error={error} onRetry={refresh} height={240} />
      ) : rules.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('rules')}
          minWidth={760}
          heads={[t('name'), t('fires'), t('severity'), t('notifies'), mayChange ? t('actions') : null]}
        >
          {rules.map((rule) => (
            <tr key={rule.id}>
              <th scope="row">
                {rule.name}
                <Detail>{[rule.tenant, rule.subject].filter(Boolean).join(' · ')}</Detail>
              </th>
              <td>
                <Text size="sm" className="sentence" td={rule.enabled ? undefined : 'line-through'}>
                  {t(rule.comparison === 'above' ? 'above' : 'below', {
                    metric: metricWords(rule.metric),
                    value: format.number(rule.threshold),
                  })}
                </Text>
                <Detail>
                  {rule.enabled
                    ? rule.forSeconds > 0 && t('for', { time: duration(rule.forSeconds * 1000) })
                    : t('isOff')}
                </Detail>
              </td>
              <td>
                {tAlerts.has(`severities.${rule.severity}`)
                  ? tAlerts(`severities.${rule.severity}`)
                  : rule.severity}
              </td>
              <td>{recipientsOf(rule) || t('nobody')}</td>
              {mayChange && (
                <MenuCell label={t('actionsOf', { name: rule.name })}>
                  <MenuItem icon={IconPencil} onClick={() => setChanged({ rule })}>
                    {t('change')}
                  </MenuItem>
                  <MenuItem icon={rule.enabled ? IconBellOff : IconBell} onClick={() => turn(rule)}>
                    {t(rule.enabled ? 'turnOff' : 'turnOn')}
                  </MenuItem>
                  {/* One that every installation has would be there again. */}
                  {!rule.isDefault && (
                    <MenuItem isDanger icon={IconTrash} onClick={() => setRemoved(rule)}>
                      {t('remove')}
                    </MenuItem>
                  )}
                </MenuCell>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      {changed && (
        <RuleDialog
          rule={changed.rule}
          webhooks={webhooks}
          lacksMail={lacksMail}
          onClose={() => setChanged(null)}
          onDone={refresh}
        />
      )}
      {removed && (
        <ConfirmDialog
          title={t('removeOf', { name: removed.name })}
          what={t('removeWhat')}
          does={t('remove')}
          act={() => remove({ rule: removed.id })}
          onClose={() => setRemoved(null)}
          onDone={refresh}
        />
      )}
    </>
  );
}
