'use client';
import { Button, Group, Text } from '@mantine/core';
import { IconRestore, IconShieldCheck, IconTrash } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type OperationResult, useMutation } from 'urql';
import type { BackupsQuery as QueryData } from '@/gen/graphql';
import {
  BackupsQuery,
  CreateBackupMutation,
  DeleteBackupMutation,
  RestoreBackupMutation,
  VerifyBackupMutation,
} from '@/graphql/backups';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListHead } from '@/parts/list-head';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { notifyFailure } from '@/parts/notify';
import { OperationProgress } from '@/parts/operation-progress';
import { MenuCell } from '@/parts/row-menu';
import { Detail, Note } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import { FieldsDialog } from './fields-dialog';

const PAGE_SIZE = 50;
const REFRESH_MS = 3_000;
const COLORS: Record<string, string> = { verified: 'teal', damaged: 'red' };

type Backup = QueryData['backups']['nodes'][number];
type Action = 'verify' | 'restore' | 'restoreAsNew' | 'delete';
type Started = Pick<OperationResult<{ operation: { id: string } }>, 'data' | 'error'>;

/** The backups of one DRVM, by its id, or all. */
export function BackupsPanel({ drvm }: { drvm?: string }) {
  const t = useTranslations('backups');
  const moment = useMoment();
  const { role } = useViewer();
  const [cursors, setCursors] = useState<(string | null)[]>([]);
  const variables = { drvm, first: PAGE_SIZE, after: cursors.at(-1) };
  const { data, error, refresh } = usePolledQuery({ query: BackupsQuery, variables }, REFRESH_MS);
  const [operation, setOperation] = useState<string>();
  const [asked, setAsked] = useState<Backup & { action: Action }>();
  const [, create] = useMutation(CreateBackupMutation);
  const [, verify] = useMutation(VerifyBackupMutation);
  const [, restore] = useMutation(RestoreBackupMutation);
  const [, remove] = useMutation(DeleteBackupMutation);
  const mayChange = mayManageDrvms(role);
  const close = () => setAsked(undefined);
  const follow = (started: Started): Started => {
    setOperation(started.data?.operation.id);
    return started;
  };
  const report = (started: Started): void => {
    if (started.error) notifyFailure(t('failed'), started.error);
    else follow(started);
  };
  const act = (backup: Backup) => (action: Action) =>
    action === 'verify' ? verify({ id: backup.id }).then(report) : setAsked({ ...backup, action });
  const { nodes: backups, pageInfo } = data?.backups ?? {};
  return (
    <>
      <ListHead
        title={t('stored')}
        create={t(drvm ? 'create' : 'createControlPlane')}
        onCreate={
          (drvm ? mayChange : role === 'supra-admin') &&
          (() => create({ drvm, controlPlane: !drvm }).then(report))
        }
      />
      {operation && (
        <OperationProgress key={operation} id={operation} onClose={() => setOperation(undefined)} />
      )}
      {!backups ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : backups.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <ListTable
          label={t('stored')}
          heads={[t('of'), t('created'), t('size'), t('state'), mayChange ? t('actions') : null]}
        >
          {backups.map((backup) => (
            <BackupRow key={backup.id} backup={backup} onAction={mayChange && act(backup)} />
          ))}
        </ListTable>
      )}
      <Group>
        {cursors.length > 0 && (
          <Button variant="default" onClick={() => setCursors(cursors.slice(0, -1))}>
            {t('newer')}
          </Button>
        )}
        {pageInfo?.hasNextPage && (
          <Button variant="default" onClick={() => setCursors([...cursors, pageInfo.endCursor])}>
            {t('older')}
          </Button>
        )}
      </Group>
      {asked?.action === 'restoreAsNew' ? (
        <FieldsDialog
          title={t('restoreAsNew')}
          what={t('restoreAsNewWhat', { name: asked.drvm ?? '', at: moment(asked.createdAt) })}
          does={t('restoreAsNew')}
          fields={{
            name: { required: true },
            ...(role === 'supra-admin' && { tenant: { defaultValue: asked.tenant ?? '' } }),
          }}
          act={(input) => restore({ id: asked.id, input }).then(follow)}
          onClose={close}
        />
      ) : (
        asked && (
          <ConfirmDialog
            title={t(asked.action)}
            what={t(`${asked.action}What`, {
              name: asked.drvm ?? t('controlPlane'),
              at: moment(asked.createdAt),
            })}
            does={t(asked.action)}
            act={async () => follow(await (asked.action === 'delete' ? remove : restore)({ id: asked.id }))}
            onClose={close}
          />
        )
      )}
    </>
  );
}

const ICONS = { restore: IconRestore, restoreAsNew: IconRestore, verify: IconShieldCheck, delete: IconTrash };

function BackupRow({ backup, onAction }: { backup: Backup; onAction: ((action: Action) => void) | false }) {
  const t = useTranslations('backups');
  const moment = useMoment();
  const { bytes } = useAmounts();
  const translate = useErrorText();
  const { drvm, tenant, createdAt, files, jobs, readBytes, state, damage, isForeign, isScheduled } = backup;
  const name = drvm ?? t('controlPlane');
  const actions: Action[] = drvm ? ['restore', 'restoreAsNew', 'verify', 'delete'] : ['verify', 'delete'];
  return (
    <tr>
      <th scope="row">
        {name}
        <Detail>{tenant}</Detail>
      </th>
      <td>
        {moment(createdAt)}
        {backup.replacedBy && <Text size="xs">{t('beforeRestore')}</Text>}
        <Detail>
          {backup.keptUntil && !isForeign
            ? t('keptUntil', { at: moment(backup.keptUntil) })
            : t(isForeign ? 'foreign' : isScheduled ? 'scheduled' : 'manual')}
        </Detail>
      </td>
      <td className="numeric">
        {bytes(backup.bytes)}
        <Detail>
          {t('files', { count: files })}
          {jobs ? `, ${t('jobs', { count: jobs })}` : null}
        </Detail>
        {typeof readBytes === 'number' && <Detail>{t('read', { size: bytes(readBytes) })}</Detail>}
      </td>
      <td>
        <Tag color={COLORS[state] ?? 'gray'}>{t(`states.${state}`)}</Tag>
        <Detail maw={320} style={{ overflowWrap: 'anywhere' }}>
          {damage && translate(backup.damageText ?? damage)}
        </Detail>
      </td>
      {onAction && (
        <MenuCell label={t('actionsOf', { name: `${name}, ${moment(createdAt)}` })}>
          {actions.map((action) => {
            const Icon = ICONS[action];
            return (
              <MenuItem
                key={action}
                isDanger={action === 'delete'}
                icon={Icon}
                onClick={() => onAction(action)}
              >
                {t(action)}
              </MenuItem>
            );
          })}
        </MenuCell>
      )}
    </tr>
  );
}
