'use client';
import { useTranslations } from 'next-intl';
import { AuditQuery } from '@/graphql/audit';
import { Detail } from '@/parts/small';
import { SubjectLink } from '@/parts/subject-link';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';
import { LogList } from './log-list';

const COLORS: readonly [RegExp, string][] = [
  [/\.requested$/, 'gray'],
  [/failed|delete|remove|revoke|fence|kill/, 'red'],
  [/view-as/, 'violet'],
  [/create|enrol|start/, 'teal'],
];
const colorOf = (action: string): string => COLORS.find(([pattern]) => pattern.test(action))?.[1] ?? 'gray';

function valueInWords(value: unknown): string {
  if (Array.isArray(value)) return value.map(valueInWords).join(', ');
  if (value === null) return '–';
  if (typeof value !== 'object') return String(value);
  return Object.entries(value)
    .map(([name, inside]) => `${name} ${valueInWords(inside)}`)
    .join(', ');
}

/** The details of an action, as `name: value`; empty ones are omitted. */
const inWords = (details: string): string =>
  Object.entries(JSON.parse(details) as Record<string, unknown>)
    .map(([name, value]) => [name, valueInWords(value ?? '')])
    .filter(([, words]) => words !== '')
    .map((pair) => pair.join(': '))
    .join(' · ');

/** Who did what, by name, the newest first: also what a supra-administrator saw as a department. */
export default function AuditLog() {
  const t = useTranslations('activity');
  const moment = useMoment();
  return (
    <LogList
      query={AuditQuery}
      isSearchedByApi
      heads={[t('at'), t('who'), t('action'), t('object'), t('details')]}
      columns={({ at, actor, action, object, tenant, details, tokenId, tokenOwner }) => ({
        at,
        actor,
        action,
        object,
        department: tenant,
        details,
        tokenId,
        tokenOwner,
      })}
      file="drvs-audit.csv"
      hints={{ filter: t('auditFilterHint'), none: t('auditNoneHint') }}
      row={({ id, at, actor, action, object, tenant, details, tokenId, tokenOwner }) => (
        <tr key={id}>
          <td className="numeric" style={{ whiteSpace: 'nowrap' }}>
            {moment(at)}
          </td>
          <td>
            {actor}
            {tokenId && <Detail>{tokenOwner ? `${tokenOwner} · ${tokenId}` : tokenId}</Detail>}
          </td>
          <td>
            <Tag color={colorOf(action)}>{action}</Tag>
          </td>
          <td>
            <SubjectLink subject={object} />
            {tenant && object !== `tenant/${tenant}` && <Detail>{tenant}</Detail>}
          </td>
          <td style={{ minWidth: 240, overflowWrap: 'anywhere' }}>
            <Detail>{inWords(details)}</Detail>
          </td>
        </tr>
      )}
    />
  );
}
