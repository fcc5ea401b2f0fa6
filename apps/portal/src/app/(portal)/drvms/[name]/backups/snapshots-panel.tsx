'use client';
import { IconRestore, IconTrash } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import {
  CreateSnapshotMutation,
  DeleteSnapshotMutation,
  RestoreSnapshotMutation,
  SnapshotsQuery,
} from '@/graphql/backups';
import { fetchWithin } from '@/graphql/connection';
import { useErrorText } from '@/i18n/use-error-text';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListHead } from '@/parts/list-head';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { notifyDone, notifyFailure, notifyWarning } from '@/parts/notify';
import { MenuCell } from '@/parts/row-menu';
import { Note } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';

/** The API waits six hours for the snapshot of a large guest, and then responds with an error of its own. */
const UNTIL_DONE = { fetch: fetchWithin(7 * 3_600_000) };

export function SnapshotsPanel({ drvm, isUp }: { drvm: string; isUp: boolean }) {
  const t = useTranslations('backups');
  const translate = useErrorText();
  const mayChange = allows(useDrvmAccess(drvm), 'use');
  const { data, error, refresh } = usePolledQuery({
    query: SnapshotsQuery,
    variables: { drvm },
    pause: !isUp,
  });
  const [asked, setAsked] = useState<{ name: string; action: 'restore' | 'delete' }>();
  const [creating, create] = useMutation(CreateSnapshotMutation);
  const [, restore] = useMutation(RestoreSnapshotMutation);
  const [, remove] = useMutation(DeleteSnapshotMutation);
  const take = async () => {
    const result = await create({ drvm }, UNTIL_DONE);
    if (result.error) notifyFailure(t('snapshots.failed'), result.error);
    const { warnings, warningTexts } = result.data?.createSnapshot ?? {};
    for (const warning of warningTexts ?? warnings ?? []) notifyWarning(translate(warning));
    refresh();
  };
  return (
    <>
      <ListHead
        title={t('snapshots.title')}
        create={t('snapshots.create')}
        onCreate={mayChange && isUp && take}
        isCreating={creating.fetching}
      />
      {!isUp || data?.snapshots.length === 0 ? (
        <Note>{t(isUp ? 'snapshots.none' : 'snapshots.notRunning')}</Note>
      ) : !data ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : (
        <ListTable label={t('snapshots.title')} heads={[t('fields.name'), mayChange ? t('actions') : null]}>
          {data.snapshots.map(({ name }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              {mayChange && (
                <MenuCell label={t('actionsOf', { name })}>
                  <MenuItem icon={IconRestore} onClick={() => setAsked({ name, action: 'restore' })}>
                    {t('snapshots.restore')}
                  </MenuItem>
                  <MenuItem isDanger icon={IconTrash} onClick={() => setAsked({ name, action: 'delete' })}>
                    {t('snapshots.delete')}
                  </MenuItem>
                </MenuCell>
              )}
            </tr>
          ))}
        </ListTable>
      )}
      {asked && (
        <ConfirmDialog
          title={t(`snapshots.${asked.action}`)}
          what={t(`snapshots.${asked.action}What`, { name: asked.name })}
          does={t(`snapshots.${asked.action}`)}
          act={() => (asked.action === 'delete' ? remove : restore)({ drvm, name: asked.name }, UNTIL_DONE)}
          onClose={() => setAsked(undefined)}
          onDone={() => {
            if (asked.action === 'restore') notifyDone(t('snapshots.restored', { name: asked.name }));
            refresh();
          }}
        />
      )}
    </>
  );
}
