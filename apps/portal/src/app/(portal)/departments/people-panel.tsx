'use client';
import { Button, Group, Stack } from '@mantine/core';
import { IconFileImport } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { ActionButton } from '@/parts/buttons';
import { ListTable } from '@/parts/list-table';
import { ListControls, Selectable } from '@/parts/lists/list-controls';
import { type Filter, useList } from '@/parts/lists/use-list';
import { Detail, Heading } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { mayManageDrvms, useViewer } from '@/session/session';
import { CourseAccountsAlert } from './course-accounts-alert';
import type { PeopleAction } from './people-bulk-dialog';
import { type Person, type PersonAction, PersonMenu } from './person-menu';
import { ViewAsButton } from './view-as-button';

const PersonDialog = dynamic(() => import('./person-dialog'), { ssr: false });
const PeopleBulkDialog = dynamic(() => import('./people-bulk-dialog'), { ssr: false });
const ImportPeopleDialog = dynamic(() => import('./import-people-dialog'), { ssr: false });

const ACTIONS: readonly PeopleAction[] = [
  'group',
  'expire',
  'restrict',
  'unrestrict',
  'allowLink',
  'enable',
  'disable',
  'remove',
];

type Asked =
  | { about: 'person'; action: PersonAction; person: Person }
  | { about: 'selected'; action: PeopleAction }
  | { about: 'import' };

export function PeoplePanel({
  people,
  departments,
  onChanged,
}: {
  people: readonly Person[];
  departments: readonly string[];
  onChanged: () => void;
}) {
  const t = useTranslations('departments');
  const tShell = useTranslations('shell');
  const format = useFormatter();
  const viewer = useViewer();
  const [asked, setAsked] = useState<Asked | null>(null);
  const isSupra = viewer.role === 'supra-admin';
  const mayManage = mayManageDrvms(viewer.role);
  const roleOf = (role: string): string => (tShell.has(`roles.${role}`) ? tShell(`roles.${role}`) : role);
  const stateOf = (state: string): string => (t.has(`states.${state}`) ? t(`states.${state}`) : state);
  const byDepartment: Filter<Person> = {
    name: 'tenant',
    label: t('department'),
    pick: ({ tenant }) => tenant,
  };
  const list = useList(people, {
    textsOf: ({ name, displayName, email }) => [name, displayName, email],
    filters: [
      ...(viewer.tenant ? [] : [byDepartment]),
      { name: 'role', label: t('role'), pick: ({ role }) => role, labelOf: roleOf },
      { name: 'state', label: t('state'), pick: ({ state }) => state, labelOf: stateOf },
    ],
    isSelectable: ({ id }) => id !== viewer.id,
  });
  const close = () => setAsked(null);
  const done = () => {
    close();
    onChanged();
  };
  const actions = ACTIONS.map((action) => (
    <Button key={action} size="xs" variant="default" onClick={() => setAsked({ about: 'selected', action })}>
      {t(`bulk.${action}.does`)}
    </Button>
  ));
  return (
    <Stack gap="xs">
      <Group justify="space-between">
        <Heading>{t('people')}</Heading>
        {mayManage && departments.length > 0 && (
          <ActionButton
            icon={IconFileImport}
            size="xs"
            variant="default"
            onClick={() => setAsked({ about: 'import' })}
          >
            {t('import')}
          </ActionButton>
        )}
      </Group>
      {mayManage && <CourseAccountsAlert people={people} onDone={onChanged} />}
      <ListControls list={list} searchHint={t('searchHint')} actions={mayManage && actions}>
        <ListTable
          label={t('people')}
          heads={[
            t('name'),
            t('department'),
            t('role'),
            t('state'),
            t('since'),
            mayManage ? t('actions') : null,
          ]}
        >
          {list.shown.map((person) => (
            <tr key={person.id}>
              <th scope="row">
                <Selectable list={mayManage ? list : null} item={person}>
                  {person.name}
                  <Detail fw={400}>
                    {[person.displayName, person.email]
                      .filter((text) => text && text !== person.name)
                      .join(' · ')}
                  </Detail>
                </Selectable>
              </th>
              <td>{person.tenant ?? t('wholeCluster')}</td>
              <td>
                {roleOf(person.role)}
                {person.restricted && <Detail>{t('restricted')}</Detail>}
              </td>
              <td>
                <Tag color={person.state === 'active' ? 'teal' : 'orange'}>{t(`states.${person.state}`)}</Tag>
                {person.expiresAt && (
                  <Detail>
                    {t('until', {
                      day: format.dateTime(new Date(person.expiresAt), { dateStyle: 'medium' }),
                    })}
                  </Detail>
                )}
              </td>
              <td className="numeric">
                {format.dateTime(new Date(person.createdAt), { dateStyle: 'medium' })}
              </td>
              {mayManage && (
                <td>
                  <Group gap={4} wrap="nowrap">
                    {isSupra && person.role !== 'supra-admin' && <ViewAsButton user={person.name} />}
                    {/* One's own rights somebody else changes, and one's own password needs the present one. */}
                    {person.id !== viewer.id && (
                      <PersonMenu
                        person={person}
                        onAsked={(action) => setAsked({ about: 'person', action, person })}
                      />
                    )}
                  </Group>
                </td>
              )}
            </tr>
          ))}
        </ListTable>
      </ListControls>
      {asked?.about === 'person' && (
        <PersonDialog
          action={asked.action}
          person={asked.person}
          departments={departments}
          onClose={close}
          onDone={onChanged}
        />
      )}
      {asked?.about === 'selected' && (
        <PeopleBulkDialog
          action={asked.action}
          people={list.selected}
          onClose={(failed) => {
            if (failed) list.select(failed);
            done();
          }}
        />
      )}
      {asked?.about === 'import' && <ImportPeopleDialog departments={departments} onClose={done} />}
    </Stack>
  );
}
