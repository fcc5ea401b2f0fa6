'use client';
import { Box, Group, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import {
  ConvertDrvmAccountsMutation,
  DrvmAccountsQuery,
  ReassignDrvmAccountMutation,
} from '@/graphql/people';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { AccountDiskLimit, AccountDiskUse, DefaultDiskLimit } from './disk-limits';

export function AccountsSection({
  drvm,
}: {
  drvm: { id: string; name: string; state: string; accounts?: string | null };
}): ReactNode {
  const t = useTranslations('accounts');
  const mayManage = allows(useDrvmAccess(drvm.id), 'manage');
  const [, convert] = useMutation(ConvertDrvmAccountsMutation);
  const [isConverting, setConverting] = useState(false);
  const isPersonal = Boolean(drvm.accounts);
  return (
    <Section
      title={t('title')}
      aside={
        !isPersonal &&
        mayManage && <SmallButton onClick={() => setConverting(true)}>{t('convert')}</SmallButton>
      }
    >
      <Note>{t((drvm.accounts ?? 'shared') as 'site' | 'personal' | 'shared')}</Note>
      {isPersonal && <DefaultDiskLimit drvm={drvm.id} mayManage={mayManage} />}
      {isPersonal && drvm.state !== 'stopped' && <AccountTable drvm={drvm.id} mayManage={mayManage} />}
      {isConverting && (
        <ConfirmDialog
          title={t('convert')}
          what={t('convertWhat', { name: drvm.name })}
          does={t('convert')}
          act={() => convert({ drvm: drvm.id })}
          onClose={() => setConverting(false)}
        />
      )}
    </Section>
  );
}

function AccountTable({ drvm, mayManage }: { drvm: string; mayManage: boolean }): ReactNode {
  const t = useTranslations('accounts');
  const { data, error, refresh } = usePolledQuery({ query: DrvmAccountsQuery, variables: { drvm } });
  const [, reassign] = useMutation(ReassignDrvmAccountMutation);
  const [asked, setAsked] = useState<{ account: string; action: 'retire' | 'transfer' }>();
  if (data === undefined) return <Awaited error={error} onRetry={refresh} height={60} />;
  if (data.drvmAccounts.length === 0) return <Text size="sm">{t('none')}</Text>;
  return (
    <>
      <Table
        head={
          <tr>
            <th>{t('name')}</th>
            <Box component="th" visibleFrom="sm">
              uid
            </Box>
            <Box component="th" visibleFrom="sm">
              {t('home')}
            </Box>
            <th>{t('disk.use')}</th>
            <th>{t('disk.limit')}</th>
            <th>{t('state')}</th>
          </tr>
        }
      >
        {data.drvmAccounts.map(({ name, uid, home, state, isOwn, ...disk }) => (
          <tr key={name}>
            <td>{isOwn ? t('own', { name }) : name}</td>
            <Box component="td" visibleFrom="sm">
              {uid}
            </Box>
            <Box component="td" visibleFrom="sm">
              {home}
            </Box>
            <td>
              <AccountDiskUse {...disk} />
            </td>
            <td>
              <AccountDiskLimit
                drvm={drvm}
                name={name}
                diskLimitMiB={disk.diskLimitMiB}
                mayManage={mayManage}
                onChange={refresh}
              />
            </td>
            <td>
              <Group gap="xs">
                {t(`states.${state as 'active' | 'left' | 'retired'}`)}
                {mayManage &&
                  state === 'left' &&
                  (['retire', 'transfer'] as const).map((action) => (
                    <SmallButton
                      key={action}
                      aria-label={t(`${action}Title`, { account: name })}
                      onClick={() => setAsked({ account: name, action })}
                    >
                      {t(action)}
                    </SmallButton>
                  ))}
              </Group>
            </td>
          </tr>
        ))}
      </Table>
      {asked && (
        <ConfirmDialog
          title={t(`${asked.action}Title`, asked)}
          what={t(`${asked.action}What`, asked)}
          does={t(asked.action)}
          act={() => reassign({ drvm, ...asked })}
          onClose={() => setAsked(undefined)}
          onDone={refresh}
        />
      )}
    </>
  );
}
