'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useSubscription } from 'urql';
import { EventsQuery, EventsSubscription } from '@/graphql/events';
import { DrvmLink, NodeLink } from '@/parts/links';
import { Detail } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';
import { useWords } from '@/parts/use-words';
import { LogList } from './log-list';

const COLORS: readonly [RegExp, string][] = [
  [/fail|lost|fenced|down|overcommitted/, 'red'],
  [/degraded|drain|cordon|warning|ending|alert|port\.(closed|deleted)|device\.released/, 'orange'],
  [/migrat|moved|balanc/, 'violet'],
];
const colorOf = (kind: string): string => COLORS.find(([pattern]) => pattern.test(kind))?.[1] ?? 'gray';

/** What happened, the newest first, as it comes. */
export function EventLog() {
  const t = useTranslations('activity');
  const moment = useMoment();
  const { event: inWords } = useWords();
  const [{ data: pushed }] = useSubscription({ query: EventsSubscription });
  return (
    <LogList
      query={EventsQuery}
      latest={pushed?.events}
      heads={[t('at'), t('kind'), t('what'), t('where')]}
      columns={(event) => ({
        at: event.at,
        kind: event.kind,
        department: event.tenant,
        drvm: event.drvm,
        node: event.node,
        text: inWords(event),
      })}
      file="drvs-events.csv"
      hints={{ filter: t('filterHint'), none: t('noneHint') }}
      row={({ id, at, kind, tenant, drvm, node, ...event }) => (
        <tr key={id}>
          <td className="numeric" style={{ whiteSpace: 'nowrap' }}>
            {moment(at)}
          </td>
          <td>
            <Tag color={colorOf(kind)}>{kind}</Tag>
          </td>
          <td style={{ minWidth: 240 }}>{inWords({ kind, tenant, drvm, node, ...event })}</td>
          <td>
            <Text size="sm" component="span" style={{ whiteSpace: 'nowrap' }}>
              {node && <NodeLink name={node} size="sm" />}
              {node && drvm && ' · '}
              {drvm && <DrvmLink name={drvm} size="sm" />}
            </Text>
            {tenant && <Detail>{tenant}</Detail>}
          </td>
        </tr>
      )}
    />
  );
}
