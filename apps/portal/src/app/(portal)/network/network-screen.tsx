'use client';
import { Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import type * as Gql from '@/gen/graphql';
import { DrvmGrantsQuery } from '@/graphql/network';
import { Awaited } from '@/parts/awaited';
import { EditButton } from '@/parts/buttons';
import { DrvmLink } from '@/parts/links';
import { useCursorPages } from '@/parts/lists/use-cursor-pages';
import { ScreenHead } from '@/parts/screen-head';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { NetworkDialog, openPortsOf, portsOf } from './network-dialog';
import { TenantGrants } from './tenant-grants';

const REFRESH_MS = 10_000;

export function NetworkScreen(): ReactNode {
  const t = useTranslations('network');
  const tConfirm = useTranslations('confirm');
  const isSupra = useViewer().role === 'supra-admin';
  const { after, buttons } = useCursorPages();
  const { data, error, refresh } = usePolledQuery(
    { query: DrvmGrantsQuery, variables: { after } },
    REFRESH_MS,
  );
  const [edited, setEdited] = useState<Gql.NetworkFieldsFragment>();
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')} />
      <TenantGrants of="outbound" />
      <Section title="DRVMs">
        <Note>{t('ofDrvms')}</Note>
        {!data && <Awaited error={error} onRetry={refresh} height={60} />}
        {!!data?.drvmGrants.nodes.length && (
          <Table
            heads={['DRVM', t('outbound'), t('ports'), t('address'), isSupra ? tConfirm('actions') : null]}
          >
            {data.drvmGrants.nodes.map((network) => (
              <tr key={network.drvmId}>
                <th scope="row">
                  <DrvmLink name={network.drvm} id={network.drvmId} />
                </th>
                <td>{network.outbound.join(', ') || '–'}</td>
                <td>
                  {portsOf(network).join(', ') || '–'}
                  {network.closedOn.length > 0 && (
                    <Note>{t('closedOn', { nodes: network.closedOn.join(', ') })}</Note>
                  )}
                </td>
                <td>
                  {network.address ?? '–'}
                  {network.open.length > 0 && <Note>{openPortsOf(network).join(' ')}</Note>}
                </td>
                {isSupra && (
                  <td>
                    <EditButton name={network.drvm} onClick={() => setEdited(network)} />
                  </td>
                )}
              </tr>
            ))}
          </Table>
        )}
        {buttons(data?.drvmGrants.pageInfo)}
      </Section>
      {edited && (
        <NetworkDialog
          network={edited}
          onClose={() => {
            setEdited(undefined);
            refresh();
          }}
        />
      )}
    </Stack>
  );
}
