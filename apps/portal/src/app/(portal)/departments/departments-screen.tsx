'use client';
import { Group, Stack, Text } from '@mantine/core';
import { IconPencil, IconPlus, IconShield, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { DepartmentFieldsFragment, PeopleQuery as People } from '@/gen/graphql';
import { PeopleQuery, QuotasQuery, RemoveDepartmentMutation } from '@/graphql/departments';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { Empty } from '@/parts/empty';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListTable } from '@/parts/list-table';
import { useAllPages } from '@/parts/lists/use-all-pages';
import { MailFailures } from '@/parts/mail-failures';
import { MenuItem } from '@/parts/menu';
import { Meter } from '@/parts/meter';
import { RowMenu } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Detail } from '@/parts/small';
import { Trouble } from '@/parts/trouble';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import { PeoplePanel } from './people-panel';
import { QuotaRequests } from './quota-requests';
import { ViewAsButton } from './view-as-button';

const DepartmentDialog = dynamic(() => import('./department-dialog'), { ssr: false });
const AllowedDvosDialog = dynamic(() => import('./allowed-dvos-dialog'), { ssr: false });
const UserDialog = dynamic(() => import('./user-dialog'), { ssr: false });

type Asked =
  | { about: 'department'; department: DepartmentFieldsFragment | null }
  | { about: 'remove-department' | 'dvos'; department: DepartmentFieldsFragment }
  | { about: 'user' };

const REFRESH_MS = 5_000;
const usersOf = ({ users }: People) => users;

/** Departments with what they may have and what they hold, and the people of each. */
export function DepartmentsScreen() {
  const t = useTranslations('departments');
  const tCluster = useTranslations('cluster');
  const { amount } = useAmounts();
  const viewer = useViewer();
  const quotas = usePolledQuery({ query: QuotasQuery }, REFRESH_MS);
  const users = useAllPages(PeopleQuery, usersOf);
  const { data } = quotas;
  const error = quotas.error ?? users.error;
  const refresh = () => {
    quotas.refresh();
    users.refresh();
  };
  const [asked, setAsked] = useState<Asked | null>(null);
  const [, removeDepartment] = useMutation(RemoveDepartmentMutation);
  const isSupra = viewer.role === 'supra-admin';
  const mayManage = mayManageDrvms(viewer.role);

  if (!data || !users.items) return <Awaited error={error} onRetry={refresh} height={240} />;
  const departments = [...data.tenants.nodes].sort((a, b) => byName(a.name, b.name));
  const people = users.items.toSorted((a, b) => byName(a.name, b.name));
  const close = () => setAsked(null);
  const names = departments.map(({ name }) => name);
  return (
    <Stack gap="lg">
      <ScreenHead
        title={isSupra || viewer.tenant === null ? t('title') : t('titleOwn', { name: viewer.tenant ?? '' })}
      >
        <Group>
          {isSupra && (
            <ActionButton
              icon={IconPlus}
              iconSize={18}
              onClick={() => setAsked({ about: 'department', department: null })}
            >
              {t('create')}
            </ActionButton>
          )}
          {mayManage && (
            <ActionButton
              icon={IconPlus}
              iconSize={18}
              variant={isSupra ? 'default' : 'filled'}
              onClick={() => setAsked({ about: 'user' })}
            >
              {t('createUser')}
            </ActionButton>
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
                    {typeof quota === 'number' && department.used[metric] > quota && (
                      <Detail>{t('aboveQuota')}</Detail>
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
      <MailFailures isShown={({ origin }) => origin === 'invitation' || origin === 'reset'} />
      <PeoplePanel people={people} departments={names} onChanged={refresh} />
      {asked?.about === 'department' && (
        <DepartmentDialog department={asked.department} onClose={close} onDone={refresh} />
      )}
      {asked?.about === 'dvos' && (
        <AllowedDvosDialog
          department={asked.department}
          onClose={() => {
            close();
            refresh();
          }}
          onDone={refresh}
        />
      )}
      {asked?.about === 'remove-department' && (
        <ConfirmDialog
          title={t('removeOf', { name: asked.department.name })}
          what={t('removeDepartmentWhat')}
          does={t('remove')}
          act={() => removeDepartment({ name: asked.department.name })}
          onClose={close}
          onDone={refresh}
        />
      )}
      {asked?.about === 'user' && <UserDialog departments={names} onClose={close} onDone={refresh} />}
    </Stack>
  );
}
