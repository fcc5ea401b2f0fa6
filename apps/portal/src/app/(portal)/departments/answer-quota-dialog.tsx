'use client';
import { Button, Group, Stack, Text, Textarea } from '@mantine/core';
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
import { notifyDone } from '@/parts/notify';
import { Refusal } from '@/parts/refusal';
import { ScrollBox } from '@/parts/scroll-box';
import { Table } from '@/parts/table';
import { AmountFields, type TypedAmounts } from './amount-fields';

/** Shows the request beside the department's quota and the cluster's free resources. */
export function AnswerQuotaDialog({
  request,
  department,
  onClose,
  onDone,
}: {
  request: QuotaRequestFieldsFragment;
  department: DepartmentFieldsFragment | undefined;
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('quotaRequests');
  const tMetrics = useTranslations('cluster.metrics');
  const { amount } = useAmounts();
  const [{ data: room }] = useQuery({ query: ClusterRoomQuery });
  const [typed, setTyped] = useState<TypedAmounts>(request.more);
  const [answer, setAnswer] = useState('');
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
    const granted = {
      cpu: Number(typed.cpu),
      memoryMiB: Number(typed.memoryMiB),
      diskGiB: Number(typed.diskGiB),
    };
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
            <tbody>
              <tr>
                <th scope="row">{t('asksFor')}</th>
                {METRICS.map((metric) => (
                  <td key={metric} className="numeric">
                    {request.more[metric] > 0 ? `+ ${amount(metric, request.more[metric])}` : '–'}
                  </td>
                ))}
              </tr>
              {department && (
                <>
                  <tr>
                    <th scope="row">{t('quotaNow')}</th>
                    {METRICS.map((metric) => {
                      const quota = department.quota[metric];
                      return (
                        <td key={metric} className="numeric">
                          {typeof quota === 'number' ? amount(metric, quota) : t('noLimit')}
                        </td>
                      );
                    })}
                  </tr>
                  <tr>
                    <th scope="row">{t('holdsNow')}</th>
                    {METRICS.map((metric) => (
                      <td key={metric} className="numeric">
                        {amount(metric, department.used[metric])}
                      </td>
                    ))}
                  </tr>
                </>
              )}
              <tr>
                <th scope="row">{t('clusterFree')}</th>
                {METRICS.map((metric) => (
                  <td key={metric} className="numeric">
                    {up ? amount(metric, free(metric) ?? 0) : '…'}
                  </td>
                ))}
              </tr>
            </tbody>
          </Table>
        </ScrollBox>
        <Text size="sm" fw={600}>
          {t('grant')}
        </Text>
        <AmountFields typed={typed} onType={setTyped} most={request.more} />
        <Textarea
          label={t('answer')}
          name="answer"
          description={t('answerHint')}
          autosize
          minRows={2}
          maxLength={1000}
          value={answer}
          onChange={(change) => setAnswer(change.currentTarget.value)}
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
