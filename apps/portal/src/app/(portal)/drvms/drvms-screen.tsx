'use client';
import { Group, Stack } from '@mantine/core';
import { IconFileImport, IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useMemo, useState } from 'react';
import type { DrvmsQuery as QueryData } from '@/gen/graphql';
import { DrvmsQuery } from '@/graphql/drvm';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { Empty } from '@/parts/empty';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { ListTable } from '@/parts/list-table';
import { ListControls, Selectable } from '@/parts/lists/list-controls';
import { useAllPages } from '@/parts/lists/use-all-pages';
import { type Filter, useList } from '@/parts/lists/use-list';
import { ScreenHead } from '@/parts/screen-head';
import { Detail } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { Trouble } from '@/parts/trouble';
import { mayManageDrvms, useViewer } from '@/session/session';
import { useDrvmActions } from './use-drvm-actions';

const ImportDrvmsDialog = dynamic(() => import('../templates/import-drvms-dialog'), { ssr: false });

const QueuePanel = dynamic(() => import('./queue-panel'), { ssr: false });

const REFRESH_MS = 3_000;
type Drvm = QueryData['drvms']['nodes'][number];
const drvmsOf = ({ drvms }: QueryData) => drvms;

export function DrvmsScreen() {
  const t = useTranslations('drvms');
  const tStates = useTranslations('states');
  const tSharing = useTranslations('sharing');
  const { amounts } = useAmounts();
  const translate = useErrorText();
  const viewer = useViewer();
  const { items, error, refresh } = useAllPages(DrvmsQuery, drvmsOf, REFRESH_MS);
  const [isImporting, setImporting] = useState(false);
  const drvms = useMemo(() => items?.toSorted((a, b) => byName(a.name, b.name)) ?? [], [items]);
  const mayCreate = mayManageDrvms(viewer.role);
  const byDepartment: Filter<Drvm> = {
    name: 'tenant',
    label: t('department'),
    pick: ({ tenant }) => tenant,
  };
  const list = useList(drvms, {
    textsOf: ({ name, owner, slices }) => [name, owner, ...slices.map(({ node }) => node)],
    filters: [
      {
        name: 'state',
        label: t('state'),
        pick: ({ state, suspended }) => (suspended ? 'suspended' : state),
        labelOf: (state) => (tStates.has(state) ? tStates(state) : state),
      },
      ...(viewer.tenant ? [] : [byDepartment]),
      { name: 'owner', label: t('owner'), pick: ({ owner }) => owner },
      { name: 'dvos', label: 'DVOS', pick: ({ dvos }) => dvos },
    ],
  });
  const { buttons, dialog } = useDrvmActions(list.selected, (failed) => {
    list.select(failed);
    refresh();
  });

  if (!items) return <Awaited error={error} onRetry={refresh} height={240} />;
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')}>
        {mayCreate && (
          <Group>
            <ActionButton
              icon={IconFileImport}
              iconSize={18}
              variant="default"
              onClick={() => setImporting(true)}
            >
              {t('import')}
            </ActionButton>
            <ActionButton icon={IconPlus} iconSize={18} component={Link} href="/drvms/new">
              {t('create')}
            </ActionButton>
          </Group>
        )}
      </ScreenHead>
      {error && <Trouble error={error} />}
      {drvms.length === 0 ? (
        <Empty
          title={t('none')}
          hint={mayCreate ? t('noneHint') : t('noneHintMember')}
          href={mayCreate ? '/drvms/new' : undefined}
          action={t('create')}
        />
      ) : (
        <ListControls list={list} searchHint={t('searchHint')} actions={mayCreate && buttons}>
          <ListTable
            label={t('title')}
            isLoose
            hasHover
            heads={[
              t('name'),
              t('state'),
              t('department'),
              t('nodes'),
              t('cpu'),
              t('memory'),
              t('processes'),
            ]}
          >
            {list.shown.map((drvm) => {
              const sum = (pick: (slice: (typeof drvm.slices)[number]) => number) =>
                drvm.slices.reduce((total, slice) => total + pick(slice), 0);
              return (
                <tr key={drvm.id}>
                  <td>
                    <Selectable list={mayCreate ? list : null} item={drvm}>
                      <DrvmLink name={drvm.name} id={drvm.id} fw={600} />
                    </Selectable>
                  </td>
                  <td>
                    <StateBadge state={drvm.suspended ? 'suspended' : drvm.state} />
                    {drvm.detail && <Detail maw={260}>{translate(drvm.detailText ?? drvm.detail)}</Detail>}
                  </td>
                  <td>
                    {drvm.tenant}
                    {drvm.owner && <Detail>{tSharing('owner', { owner: drvm.owner })}</Detail>}
                  </td>
                  <td style={{ minWidth: 200 }}>{drvm.slices.map((slice) => slice.node).join(', ')}</td>
                  <td className="numeric">
                    {amounts('cpu', [sum((slice) => slice.usedCpu), sum((slice) => slice.cpu)])}
                  </td>
                  <td className="numeric">
                    {amounts('memoryMiB', [
                      sum((slice) => slice.usedMemoryMiB),
                      sum((slice) => slice.memoryMiB),
                    ])}
                  </td>
                  <td className="figure">{sum((slice) => slice.processes)}</td>
                </tr>
              );
            })}
          </ListTable>
        </ListControls>
      )}
      {mayCreate && <QueuePanel />}
      {dialog}
      {isImporting && <ImportDrvmsDialog onClose={() => setImporting(false)} />}
    </Stack>
  );
}
