'use client';
import { Group, NativeSelect, Progress, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { OperationsQuery } from '@/graphql/operations';
import { Awaited } from '@/parts/awaited';
import { Empty } from '@/parts/empty';
import { ErrorText } from '@/parts/error-text';
import { ListTable } from '@/parts/list-table';
import { OperationActions } from '@/parts/operation-actions';
import { ScreenHead } from '@/parts/screen-head';
import { Detail } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { SubjectLink } from '@/parts/subject-link';
import { Trouble } from '@/parts/trouble';
import { useAddress } from '@/parts/use-address';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 2_000;
const SHOWN = 100;
const STATES = ['queued', 'running', 'succeeded', 'failed', 'cancelled', 'compensated'];

/** All that was asked for, running, finished or failed: a record that does not vanish as a toast does. */
export function OperationsScreen() {
  const t = useTranslations('operations');
  const tOperation = useTranslations('operation');
  const moment = useMoment();
  const tStates = useTranslations('states');
  const { written, choose } = useAddress();
  const [state, kind] = [written('state'), written('kind')];
  const { data, error, refresh } = usePolledQuery(
    { query: OperationsQuery, variables: { first: SHOWN, ...(state && { state }), ...(kind && { kind }) } },
    REFRESH_MS,
  );

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const operations = data.operations.nodes;
  const kinds = Object.entries<Record<string, string>>(tOperation.raw('kinds')).flatMap(([group, labels]) =>
    Object.entries(labels).map(([name, label]) => ({ value: `${group}.${name}`, label })),
  );
  const filter = (name: 'state' | 'kind', options: { value: string; label: string }[]) => (
    <NativeSelect
      label={t(name)}
      data={[{ value: '', label: t('any') }, ...options]}
      value={written(name) ?? ''}
      onChange={(event) => choose({ [name]: event.currentTarget.value || null })}
    />
  );
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')}>
        <Group>
          {filter('kind', kinds)}
          {filter(
            'state',
            STATES.map((value) => ({ value, label: tStates(value) })),
          )}
        </Group>
      </ScreenHead>
      {error && <Trouble error={error} />}
      {operations.length === 0 ? (
        <Empty title={t(state || kind ? 'noMatch' : 'none')} hint={state || kind ? '' : t('noneHint')} />
      ) : (
        <ListTable
          label={t('title')}
          isLoose
          heads={[t('kind'), t('subject'), t('state'), t('by'), t('at'), t('actions')]}
        >
          {operations.map((operation) => {
            const isGoing = operation.state === 'running' || operation.state === 'queued';
            return (
              <tr key={operation.id}>
                <td>
                  {tOperation.has(`kinds.${operation.kind}`)
                    ? tOperation(`kinds.${operation.kind}`)
                    : operation.kind}
                </td>
                <td>
                  <SubjectLink subject={operation.subject} />
                </td>
                <td>
                  <Group gap="xs" wrap="nowrap">
                    <StateBadge state={operation.state} />
                    {isGoing && (
                      <Progress
                        w={80}
                        value={operation.progress * 100}
                        aria-label={tOperation('progress', {
                          percent: Math.round(operation.progress * 100),
                        })}
                      />
                    )}
                  </Group>
                  {operation.error && (
                    <Detail maw={420}>
                      <ErrorText error={operation.error} />
                    </Detail>
                  )}
                </td>
                <td>{operation.requestedBy}</td>
                <td className="numeric">{moment(operation.createdAt)}</td>
                <td>
                  <OperationActions operation={operation} onDone={refresh} />
                </td>
              </tr>
            );
          })}
        </ListTable>
      )}
    </Stack>
  );
}
