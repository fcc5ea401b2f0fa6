'use client';
import { Button, Group } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment, QuotaRequestFieldsFragment } from '@/gen/graphql';
import { QuotaRequestsQuery, WithdrawQuotaRequestMutation } from '@/graphql/quota-requests';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { ListTable } from '@/parts/list-table';
import { notifyOutcome } from '@/parts/notify';
import { Heading, Note } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';

const AskQuotaDialog = dynamic(() => import('./ask-quota-dialog'), { ssr: false });
const AnswerQuotaDialog = dynamic(() => import('./answer-quota-dialog'), { ssr: false });
const SHOWN = 50;
const REFRESH_MS = 10_000;

/** Who asked for more than the quota allows, and what was decided. */
export function QuotaRequests({
  departments,
  onDecided,
}: {
  departments: readonly DepartmentFieldsFragment[];
  onDecided: () => void;
}) {
  const t = useTranslations('quotaRequests');
  const moment = useMoment();
  const { amount } = useAmounts();
  const viewer = useViewer();
  const [isAsking, setAsking] = useState(false);
  const { data, error, refresh } = usePolledQuery(
    { query: QuotaRequestsQuery, variables: { first: SHOWN } },
    REFRESH_MS,
  );
  const [answered, setAnswered] = useState<QuotaRequestFieldsFragment | null>(null);
  const [, withdraw] = useMutation(WithdrawQuotaRequestMutation);
  const requests = data?.quotaRequests.nodes ?? [];
  const isSupra = viewer.role === 'supra-admin';
  const mayAsk = mayManageDrvms(viewer.role) && departments.length > 0;
  const words = (amounts: QuotaRequestFieldsFragment['more']) =>
    METRICS.filter((metric) => amounts[metric] > 0)
      .map((metric) => amount(metric, amounts[metric]))
      .join(' · ');
  const withdrawIt = ({ id }: QuotaRequestFieldsFragment) =>
    notifyOutcome(withdraw({ id }), t('withdrawFailed')).then(refresh);
  return (
    <>
      <Group justify="space-between">
        <Heading>{t('title')}</Heading>
        {mayAsk && !isSupra && (
          <ActionButton icon={IconPlus} variant="default" size="xs" onClick={() => setAsking(true)}>
            {t('ask')}
          </ActionButton>
        )}
      </Group>
      {!data ? (
        <Awaited error={error} onRetry={refresh} height={24} />
      ) : requests.length === 0 ? (
        <Note>{isSupra ? t('none') : t('noneOwn')}</Note>
      ) : (
        <ListTable
          label={t('title')}
          minWidth={760}
          heads={[t('department'), t('more'), t('reason'), t('at'), t('state'), t('answer')]}
        >
          {requests.map((request) => (
            <tr key={request.id}>
              <th scope="row">{request.tenant}</th>
              <td className="numeric">{words(request.more)}</td>
              <td style={{ whiteSpace: 'pre-wrap', overflowWrap: 'anywhere' }}>{request.reason}</td>
              <td className="numeric">{moment(request.createdAt)}</td>
              <td>
                <StateBadge state={request.state} />
              </td>
              <td style={{ overflowWrap: 'anywhere' }}>
                {request.state !== 'open' ? (
                  <>
                    {request.granted && <div className="numeric">+ {words(request.granted)}</div>}
                    {request.answer}
                  </>
                ) : isSupra ? (
                  <Button
                    size="xs"
                    onClick={() => setAnswered(request)}
                    aria-label={t('answerTitle', { name: request.tenant })}
                  >
                    {t('decide')}
                  </Button>
                ) : (
                  mayAsk && (
                    <Button size="xs" variant="default" onClick={() => void withdrawIt(request)}>
                      {t('withdraw')}
                    </Button>
                  )
                )}
              </td>
            </tr>
          ))}
        </ListTable>
      )}
      {isAsking && mayAsk && (
        <AskQuotaDialog
          departments={departments.map(({ name }) => name)}
          onClose={() => setAsking(false)}
          onDone={refresh}
        />
      )}
      {answered && (
        <AnswerQuotaDialog
          key={answered.id}
          request={answered}
          department={departments.find(({ name }) => name === answered.tenant)}
          onClose={() => setAnswered(null)}
          onDone={() => {
            refresh();
            onDecided();
          }}
        />
      )}
    </>
  );
}
