'use client';
import { Stack, Text, TextInput } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import {
  BuildEnvironmentMutation,
  DeleteEnvironmentMutation,
  EnvironmentsQuery,
  RepairEnvironmentMutation,
} from '@/graphql/environments';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { DepartmentField } from '@/parts/department-field';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { ListTable } from '@/parts/list-table';
import { useCursorPages } from '@/parts/lists/use-cursor-pages';
import { MenuItem } from '@/parts/menu';
import { MenuCell } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import SoftwareFields from './software-fields';
import { softwareOf } from './software-input';

type Environment = Gql.EnvironmentFieldsFragment;
type Asked =
  { action: 'build'; environment?: Environment } | { action: 'repair' | 'delete'; environment: Environment };

const REFRESH_MS = 10_000;

export function SoftwareScreen(): ReactNode {
  const t = useTranslations('software');
  const tImages = useTranslations('images');
  const { bytes } = useAmounts();
  const mayChange = mayManageDrvms(useViewer().role);
  const { after, buttons } = useCursorPages();
  const { data, error, refresh } = usePolledQuery(
    { query: EnvironmentsQuery, variables: { after } },
    REFRESH_MS,
  );
  const [asked, setAsked] = useState<Asked>();
  const environments = data?.environments.nodes;
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        {mayChange && (
          <ActionButton icon={IconPlus} iconSize={18} onClick={() => setAsked({ action: 'build' })}>
            {t('create')}
          </ActionButton>
        )}
      </ScreenHead>
      {!environments ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : environments.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('title')}
          heads={[
            tImages('name'),
            t('packages'),
            t('version'),
            tImages('size'),
            'DRVMs',
            mayChange ? tImages('actions') : null,
          ]}
        >
          {environments.map((environment) => (
            <tr key={environment.id}>
              <th scope="row">
                {environment.name}
                <Note>{[environment.tenant, environment.course].filter(Boolean).join(' · ')}</Note>
              </th>
              <td>
                <Text size="sm" lineClamp={2} maw={420}>
                  {environment.requested.join(' ')}
                </Text>
              </td>
              <td className="figure">{environment.version}</td>
              <td className="numeric">{bytes(environment.sizeBytes)}</td>
              <td className="figure">{environment.drvms}</td>
              {mayChange && (
                <MenuCell label={tImages('actionsOf', { name: environment.name })}>
                  <MenuItem onClick={() => setAsked({ action: 'build', environment })}>
                    {t('change')}
                  </MenuItem>
                  <MenuItem onClick={() => setAsked({ action: 'repair', environment })}>
                    {t('repair.does')}
                  </MenuItem>
                  <MenuItem isDanger onClick={() => setAsked({ action: 'delete', environment })}>
                    {t('delete.does')}
                  </MenuItem>
                </MenuCell>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      {buttons(data?.environments.pageInfo)}
      {asked && (
        <EnvironmentDialog
          {...asked}
          onClose={() => {
            setAsked(undefined);
            refresh();
          }}
        />
      )}
    </Stack>
  );
}

function EnvironmentDialog({ action, environment, onClose }: Asked & { onClose: () => void }): ReactNode {
  const t = useTranslations('software');
  const tImages = useTranslations('images');
  const [, build] = useMutation(BuildEnvironmentMutation);
  const [, repair] = useMutation(RepairEnvironmentMutation);
  const [, remove] = useMutation(DeleteEnvironmentMutation);
  const send = async (values: FormValues) => {
    if (action !== 'build') return (action === 'repair' ? repair : remove)({ environment: environment.id });
    const software = (await softwareOf(values)) ?? { packages: [] };
    return build({
      input: {
        name: environment?.name ?? values.text('name'),
        tenant: environment?.tenant ?? (values.text('tenant') || null),
        replace: !!environment,
        base: environment?.requested,
        ...software,
      },
    });
  };
  const act = async (values: FormValues) => {
    const { data, error } = await send(values);
    return { error, operationId: Object.values<{ id: string }>(data ?? {})[0]?.id };
  };
  return (
    <FormDialog
      title={environment?.name ?? t('create')}
      what={t(`${action}.what`)}
      does={t(`${action}.does`)}
      act={act}
      onClose={onClose}
    >
      {!environment && <TextInput name="name" label={tImages('name')} required data-autofocus />}
      {!environment && <DepartmentField />}
      {action === 'build' && <SoftwareFields requested={environment?.requested} />}
    </FormDialog>
  );
}
