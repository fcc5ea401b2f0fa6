'use client';
import { Button, Group, Stack, Text, Title } from '@mantine/core';
import { IconPencil, IconPlus, IconShield, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment } from '@/gen/graphql';
import { DepartmentsQuery, RemoveDepartmentMutation } from '@/graphql/departments';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { byName } from '@/parts/by-name';
import { Empty } from '@/parts/empty';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { Meter } from '@/parts/meter';
import { RowMenu } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Tag } from '@/parts/tag';
import { Trouble } from '@/parts/trouble';
import { useAsked } from '@/parts/use-asked';
import { mayManageDrvms, useViewer } from '@/session/session';
import { type Person, type PersonAction, PersonMenu } from './person-menu';
import { QuotaRequests } from './quota-requests';
import { ViewAsButton } from './view-as-button';

const DepartmentDialog = dynamic(
  () => import('./department-dialog').then((loaded) => loaded.DepartmentDialog),
  { ssr: false },
);
const AllowedDvosDialog = dynamic(
  () => import('./allowed-dvos-dialog').then((loaded) => loaded.AllowedDvosDialog),
  { ssr: false },
);
const UserDialog = dynamic(() => import('./user-dialog').then((loaded) => loaded.UserDialog), { ssr: false });
const PersonDialog = dynamic(() => import('./person-dialog').then((loaded) => loaded.PersonDialog), {
  ssr: false,
});

type Asked =
  | { about: 'department'; department: DepartmentFieldsFragment | null }
  | { about: 'remove-department' | 'dvos'; department: DepartmentFieldsFragment }
  | { about: 'user' }
  | { about: 'person'; action: PersonAction; person: Person };

/** Departments with what they may have and what they hold, and the people of each. */
export function DepartmentsScreen() {
  const t = useTranslations('departments');
  const tShell = useTranslations('shell');
  const tCluster = useTranslations('cluster');
  const format = useFormatter();
  const { amount } = useAmounts();
  const viewer = useViewer();
  const { data, error, refresh } = useAsked({ query: DepartmentsQuery });
  const [asked, setAsked] = useState<Asked | null>(null);
  const [, removeDepartment] = useMutation(RemoveDepartmentMutation);
  const isSupra = viewer.role === 'supra-admin';
  const mayManage = mayManageDrvms(viewer.role);

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const departments = [...data.tenants.nodes].sort((a, b) => byName(a.name, b.name));
  const people = [...data.users.nodes].sort((a, b) => byName(a.name, b.name));
  const close = () => setAsked(null);
  const done = () => {
    close();
    refresh();
  };
  const names = departments.map(({ name }) => name);
  return (
    <Stack gap="lg">
      <ScreenHead
        title={isSupra || viewer.tenant === null ? t('title') : t('titleOwn', { name: viewer.tenant ?? '' })}
      >
        <Group>
          {isSupra && (
            <Button
              leftSection={<IconPlus size={18} aria-hidden />}
              onClick={() => setAsked({ about: 'department', department: null })}
            >
              {t('create')}
            </Button>
          )}
          {mayManage && (
            <Button
              variant={isSupra ? 'default' : 'filled'}
              leftSection={<IconPlus size={18} aria-hidden />}
              onClick={() => setAsked({ about: 'user' })}
            >
              {t('createUser')}
            </Button>
          )}
        </Group>
      </ScreenHead>
      {error && <Trouble error={error} />}
      {departments.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <ListTable
          label={t('title')}
          isLoose
          minWidth={760}
          heads={[
            t('name'),
            ...METRICS.map((metric) => tCluster(`metrics.${metric}`)),
            t('people'),
            isSupra ? t('actions') : null,
          ]}
        >
          {departments.map((department) => (
            <tr key={department.id}>
              <th scope="row">{department.name}</th>
              {METRICS.map((metric) => {
                const quota = department.quota[metric];
                return (
                  <td key={metric}>
                    {typeof quota === 'number' ? (
                      <Meter
                        metric={metric}
                        label={t('heldOfQuota')}
                        capacity={quota}
                        used={department.used[metric]}
                      />
                    ) : (
                      <Text size="sm" className="numeric">
                        {t('noQuota', { amount: amount(metric, department.used[metric]) })}
                      </Text>
                    )}
                  </td>
                );
              })}
              <td className="numeric">{people.filter(({ tenant }) => tenant === department.name).length}</td>
              {isSupra && (
                <td>
                  <Group gap={4} wrap="nowrap">
                    <ViewAsButton tenant={department.name} />
                    <RowMenu label={t('actionsOf', { name: department.name })}>
                      <MenuItem
                        icon={IconPencil}
                        onClick={() => setAsked({ about: 'department', department })}
                      >
                        {t('changeQuota')}
                      </MenuItem>
                      <MenuItem icon={IconShield} onClick={() => setAsked({ about: 'dvos', department })}>
                        {t('dvos.change')}
                      </MenuItem>
                      <MenuItem
                        isDanger
                        icon={IconTrash}
                        onClick={() => setAsked({ about: 'remove-department', department })}
                      >
                        {t('remove')}
                      </MenuItem>
                    </RowMenu>
                  </Group>
                </td>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      <QuotaRequests departments={departments} onDecided={refresh} />
      <Title order={2} fz={18}>
        {t('people')}
      </Title>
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
        {people.map((person) => (
          <tr key={person.id}>
            <th scope="row">
              {person.name}
              <Text size="xs" c="dimmed" fw={400}>
                {[person.displayName, person.email]
                  .filter((text) => text && text !== person.name)
                  .join(' · ')}
              </Text>
            </th>
            <td>{person.tenant ?? t('wholeCluster')}</td>
            <td>{tShell.has(`roles.${person.role}`) ? tShell(`roles.${person.role}`) : person.role}</td>
            <td>
              <Tag color={person.state === 'active' ? 'teal' : 'orange'}>{t(`states.${person.state}`)}</Tag>
              {person.expiresAt && (
                <Text size="xs" c="dimmed">
                  {t('until', { day: format.dateTime(new Date(person.expiresAt), { dateStyle: 'medium' }) })}
                </Text>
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
      {asked?.about === 'department' && (
        <DepartmentDialog department={asked.department} onClose={close} onDone={done} />
      )}
      {asked?.about === 'dvos' && (
        <AllowedDvosDialog department={asked.department} onClose={close} onDone={done} />
      )}
      {asked?.about === 'remove-department' && (
        <ConfirmDialog
          title={t('removeOf', { name: asked.department.name })}
          what={t('removeDepartmentWhat')}
          does={t('remove')}
          act={() => removeDepartment({ name: asked.department.name })}
          onClose={close}
          onDone={done}
        />
      )}
      {asked?.about === 'user' && <UserDialog departments={names} onClose={close} onDone={refresh} />}
      {asked?.about === 'person' && (
        <PersonDialog
          action={asked.action}
          person={asked.person}
          departments={names}
          onClose={close}
          onDone={done}
        />
      )}
    </Stack>
  );
}
