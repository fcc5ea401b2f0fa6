'use client';
import { Button, Group, Stack, Text, Textarea } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import type { DepartmentFieldsFragment, QuotaRequestFieldsFragment } from '@/gen/graphql';
import {
  ApproveQuotaRequestMutation,
  ClusterRoomQuery,
  RefuseQuotaRequestMutation,
} from '@/graphql/quota-requests';
import { METRICS, type Metric, useAmounts } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import { type DialogEnds } from '@/parts/form-dialog';
import { notifyDone } from '@/parts/notify';
import { Refusal } from '@/parts/refusal';
import { ScrollBox } from '@/parts/scroll-box';
import { Strong } from '@/parts/small';
import { Table } from '@/parts/table';
import { AmountFields, amountsOf, type TypedAmounts } from './amount-fields';

const row = (name: string, cell: (metric: Metric) => string) => (
  <tr>
    <th scope="row">{name}</th>
    {METRICS.map((metric) => (
      <td key={metric} className="numeric">
        {cell(metric)}
      </td>
    ))}
  </tr>
);

/** Shows the request beside the department's quota and the cluster's free resources. */
export default function AnswerQuotaDialog({
  request,
  department,
  onClose,
  onDone,
}: DialogEnds & {
  request: QuotaRequestFieldsFragment;
  department: DepartmentFieldsFragment | undefined;
}) {
  const t = useTranslations('quotaRequests');
  const tMetrics = useTranslations('cluster.metrics');
  const { amount } = useAmounts();
  const [{ data: room }] = useQuery({ query: ClusterRoomQuery });
  const [typed, setTyped] = useState<TypedAmounts>(request.more);
  const [answer, setAnswer] = useInputState('');
  const [approving, approve] = useMutation(ApproveQuotaRequestMutation);
  const [refusing, refuse] = useMutation(RefuseQuotaRequestMutation);
  const up = room?.nodes.nodes.filter(({ state }) => state === 'up');
  const free = (metric: Metric) =>
    up?.reduce((sum, node) => sum + node.capacity[metric] - node.allocated[metric], 0);
  const finish = ({ error }: { error?: unknown }, notice: string) => {
    if (error) return;
    notifyDone(notice);
    onDone();
    onClose();
  };
  const grantIt = async () => {
    const granted = amountsOf(typed);
    finish(await approve({ id: request.id, granted, answer }), t('approved', { name: request.tenant }));
  };
  const refuseIt = async () =>
    finish(await refuse({ id: request.id, reason: answer }), t('refused', { name: request.tenant }));
  return (
    <Dialog onClose={onClose} title={t('answerTitle', { name: request.tenant })} size="lg">
      <Stack>
        <Text component="blockquote" m={0} ps="md" style={{ borderInlineStart: '3px solid currentColor' }}>
          {request.reason}
        </Text>
        <ScrollBox label={t('figures')}>
          <Table heads={['', ...METRICS.map((metric) => tMetrics(metric))]}>
            {row(t('asksFor'), (metric) =>
              request.more[metric] > 0 ? `+ ${amount(metric, request.more[metric])}` : '–',
            )}
            {department &&
              row(t('quotaNow'), (metric) => {
                const quota = department.quota[metric];
                return typeof quota === 'number' ? amount(metric, quota) : t('noLimit');
              })}
            {department && row(t('holdsNow'), (metric) => amount(metric, department.used[metric]))}
            {row(t('clusterFree'), (metric) => (up ? amount(metric, free(metric) ?? 0) : '…'))}
          </Table>
        </ScrollBox>
        <Strong>{t('grant')}</Strong>
        <AmountFields typed={typed} onType={setTyped} most={request.more} />
        <Textarea
          label={t('answer')}
          name="answer"
          description={t('answerHint')}
          autosize
          minRows={2}
          maxLength={1000}
          value={answer}
          onChange={setAnswer}
        />
        <Refusal error={approving.error ?? refusing.error} />
        <Group justify="flex-end">
          <Button
            variant="default"
            onClick={refuseIt}
            loading={refusing.fetching}
            disabled={answer.trim() === ''}
          >
            {t('refuse')}
          </Button>
          <Button
            onClick={grantIt}
            loading={approving.fetching}
            disabled={
              METRICS.every((metric) => Number(typed[metric]) === 0) ||
              METRICS.some((metric) => Number.isNaN(typed[metric]))
            }
          >
            {t('approve')}
          </Button>
        </Group>
      </Stack>
    </Dialog>
  );
}
