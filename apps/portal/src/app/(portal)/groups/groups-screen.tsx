'use client';
import { NativeSelect, Stack, Text } from '@mantine/core';
import { IconPencil, IconPlus, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { QuotasQuery } from '@/graphql/departments';
import { DeleteGroupMutation, GroupsQuery } from '@/graphql/groups';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { Empty } from '@/parts/empty';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { MenuCell } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { useAddress } from '@/parts/use-address';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import type { Group } from './group-dialog';
import { SelfServicePanel } from './self-service-panel';

const GroupDialog = dynamic(() => import('./group-dialog'), { ssr: false });

type Asked = { about: 'edit'; group: Group | null } | { about: 'delete'; group: Group };

/** One department's groups, and whether its members create their own DRVMs. */
export function GroupsScreen() {
  const t = useTranslations('groups');
  const tDepartments = useTranslations('departments');
  const viewer = useViewer();
  const { written, choose } = useAddress();
  const departments = usePolledQuery({ query: QuotasQuery }).data?.tenants.nodes.map(({ name }) => name);
  const { data, error, refresh } = usePolledQuery({ query: GroupsQuery });
  const [asked, setAsked] = useState<Asked | null>(null);
  const [, remove] = useMutation(DeleteGroupMutation);

  if (!data || !departments) return <Awaited error={error} onRetry={refresh} height={240} />;
  const tenant = departments.find((name) => name === written('tenant')) ?? departments[0];
  const groups = data.groups.nodes
    .filter((group) => group.tenant === tenant)
    .sort((a, b) => byName(a.name, b.name));
  const mayManage = mayManageDrvms(viewer.role);
  const close = () => setAsked(null);
  if (tenant === undefined)
    return (
      <Stack gap="lg">
        <ScreenHead title={t('title')} />
        <Empty title={tDepartments('none')} hint={tDepartments('noneHint')} />
      </Stack>
    );
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t(viewer.role === 'member' ? 'whatForMembers' : 'what')}>
        {mayManage && (
          <ActionButton
            icon={IconPlus}
            iconSize={18}
            onClick={() => setAsked({ about: 'edit', group: null })}
          >
            {t('create')}
          </ActionButton>
        )}
      </ScreenHead>
      {!viewer.tenant && (
        <NativeSelect
          maw={320}
          label={tDepartments('department')}
          data={departments}
          value={tenant}
          onChange={(event) => choose({ tenant: event.currentTarget.value })}
        />
      )}
      {groups.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <ListTable
          label={t('title')}
          heads={[t('name'), t('people'), mayManage ? tDepartments('actions') : null]}
        >
          {groups.map((group) => (
            <tr key={group.id}>
              <th scope="row">{group.name}</th>
              <td>
                <Text size="sm" lineClamp={2}>
                  {t('members', { count: group.members.length, names: group.members.join(', ') })}
                </Text>
              </td>
              {mayManage && (
                <MenuCell label={tDepartments('actionsOf', { name: group.name })}>
                  <MenuItem icon={IconPencil} onClick={() => setAsked({ about: 'edit', group })}>
                    {t('edit')}
                  </MenuItem>
                  <MenuItem isDanger icon={IconTrash} onClick={() => setAsked({ about: 'delete', group })}>
                    {t('delete')}
                  </MenuItem>
                </MenuCell>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      <SelfServicePanel key={tenant} tenant={tenant} mayManage={mayManage} />
      {asked?.about === 'edit' && (
        <GroupDialog tenant={tenant} group={asked.group} onClose={close} onDone={refresh} />
      )}
      {asked?.about === 'delete' && (
        <ConfirmDialog
          title={t('deleteOf', { name: asked.group.name })}
          what={t('deleteWhat')}
          does={t('delete')}
          act={() => remove({ group: asked.group.id })}
          onClose={close}
          onDone={refresh}
        />
      )}
    </Stack>
  );
}
