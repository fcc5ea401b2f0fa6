import { Button, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { useMemo } from 'react';
import type { CourseDetailQuery } from '@/gen/graphql';
import { useErrorText } from '@/i18n/use-error-text';
import { DangerButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { DrvmLink } from '@/parts/links';
import { ListTable } from '@/parts/list-table';
import { ListControls, Selectable } from '@/parts/lists/list-controls';
import { type Filter, useList } from '@/parts/lists/use-list';
import { Detail } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Tag } from '@/parts/tag';
import { useDrvmActions } from '../../drvms/use-drvm-actions';

type Members = CourseDetailQuery['courseMembers'];
const COLORS: Record<string, string> = {
  accepted: 'teal',
  pending: 'blue',
  expired: 'orange',
  bounced: 'red',
  collected: 'teal',
  partial: 'orange',
  failed: 'red',
};

export function MembersPanel({
  members,
  mayManage,
  mayDeleteDrvms,
  onInvite,
  onRemove,
  onChanged,
}: {
  members: Members;
  mayManage: boolean;
  mayDeleteDrvms: boolean;
  onInvite: (users: string[]) => void;
  onRemove?: (user: string) => void;
  onChanged: () => void;
}) {
  const t = useTranslations('courses');
  const tStates = useTranslations('states');
  const tDepartments = useTranslations('departments');
  const people = useMemo(
    () =>
      members
        .map((member) => ({
          ...member,
          id: member.user,
          name: member.displayName ?? member.user,
          invitation:
            member.invitation === 'pending' && member.invitationError ? 'bounced' : member.invitation,
        }))
        .sort((a, b) => byName(a.name, b.name)),
    [members],
  );
  const hasTeams = members.some(({ team }) => team);
  const invitationOf = (state: string): string =>
    t.has(`invitations.states.${state}`) ? t(`invitations.states.${state}`) : state;
  const byTeam: Filter<Members[number]> = { name: 'team', label: t('team'), pick: ({ team }) => team };
  const hasCollected = members.some(({ collection }) => collection);
  const byCollection: Filter<Members[number]> = {
    name: 'collected',
    label: t('collection.title'),
    pick: ({ collection }) => collection && outcomeOf(collection),
    labelOf: (outcome) => (t.has(`collection.${outcome}`) ? t(`collection.${outcome}`) : outcome),
  };
  const list = useList(people, {
    textsOf: ({ user, displayName, email, drvm }) => [user, displayName, email, drvm],
    filters: [
      {
        name: 'invitation',
        label: t('invitation'),
        pick: ({ invitation }) => invitation,
        labelOf: invitationOf,
      },
      {
        name: 'state',
        label: t('drvmState'),
        pick: ({ drvmState }) => drvmState,
        labelOf: (state) => (tStates.has(state) ? tStates(state) : state),
      },
      ...(hasTeams ? [byTeam] : []),
      ...(hasCollected ? [byCollection] : []),
    ],
  });
  // A team's DRVM counts once.
  const drvms = new Map(
    list.selected.flatMap(({ drvmId: id, drvm, drvmState }) =>
      id ? [[id, { id, name: drvm ?? id, state: drvmState ?? '' }] as const] : [],
    ),
  );
  const { buttons, dialog } = useDrvmActions(
    [...drvms.values()],
    (failed) => {
      list.select(people.filter(({ drvmId }) => failed.some(({ id }) => id === drvmId)));
      onChanged();
    },
    { mayDelete: mayDeleteDrvms },
  );
  const uninvited = list.selected
    .filter(({ invitation }) => invitation !== 'accepted')
    .map(({ user }) => user);
  const actions = (
    <>
      <Button
        size="xs"
        variant="default"
        disabled={uninvited.length === 0}
        onClick={() => onInvite(uninvited)}
      >
        {t('invite.does')}
      </Button>
      <Text size="sm" ml="xs">
        {t('theirDrvms')}
      </Text>
      {buttons}
    </>
  );
  return (
    <>
      <ListControls list={list} searchHint={tDepartments('searchHint')} actions={mayManage && actions}>
        <ListTable
          label={t('people')}
          hasHover
          heads={[
            t('person'),
            t('account'),
            hasTeams ? t('team') : null,
            t('invitation'),
            'DRVM',
            hasCollected ? t('collection.title') : null,
            onRemove ? t('assignments.actions') : null,
          ]}
        >
          {list.shown.map((person) => (
            <tr key={person.id}>
              <th scope="row">
                <Selectable list={mayManage ? list : null} item={person}>
                  {person.name}
                </Selectable>
              </th>
              <td>{person.user}</td>
              {hasTeams && <td>{person.team}</td>}
              <td>
                <Tag color={COLORS[person.invitation] ?? 'gray'}>{invitationOf(person.invitation)}</Tag>
                {person.invitationError && (
                  <Text size="xs" style={{ overflowWrap: 'anywhere' }}>
                    {t('invitations.undelivered', { error: person.invitationError })}
                  </Text>
                )}
              </td>
              <td>
                {person.drvm && person.drvmId ? (
                  <DrvmLink name={person.drvm} id={person.drvmId} />
                ) : (
                  t('noDrvm')
                )}{' '}
                {person.drvmState && <StateBadge state={person.drvmState} />}
              </td>
              {hasCollected && <td>{person.collection && <Collection {...person.collection} />}</td>}
              {onRemove && (
                <td>
                  <RemoveButton user={person.user} onRemove={onRemove} />
                </td>
              )}
            </tr>
          ))}
        </ListTable>
      </ListControls>
      {dialog}
    </>
  );
}

export function RemoveButton({ user, onRemove }: { user: string; onRemove: (user: string) => void }) {
  const t = useTranslations('courses.remove');
  return (
    <DangerButton label={t('title', { name: user })} onClick={() => onRemove(user)}>
      {t('does')}
    </DangerButton>
  );
}

const outcomeOf = ({ outcome, changed }: { outcome: string; changed?: number | null }): string =>
  outcome === 'collected' && changed === 0 ? 'untouched' : outcome;

export function Collection({
  path,
  at,
  outcome: stored,
  files,
  changed,
  leftOut,
  detail,
  detailText,
}: NonNullable<Members[number]['collection']>) {
  const t = useTranslations('courses');
  const format = useFormatter();
  const translate = useErrorText();
  const outcome = outcomeOf({ outcome: stored, changed });
  return (
    <>
      <Tag color={COLORS[outcome] ?? 'gray'}>
        {outcome === 'collected' ? t('handOuts.files', { count: files }) : t(`collection.${outcome}`)}
      </Tag>
      <Detail maw={260} style={{ overflowWrap: 'anywhere' }}>
        {path} · {format.dateTime(new Date(at), { dateStyle: 'short', timeStyle: 'short' })}
        {!!changed && ` · ${t('collection.changed', { count: changed })}`}
        {!!leftOut?.length && ` · ${t('collection.leftOut', { names: leftOut.join(', ') })}`}
        {(outcome === 'partial' || outcome === 'failed' || (outcome === 'missing' && detailText)) &&
          ` · ${translate(detailText ?? detail)}`}
      </Detail>
    </>
  );
}
