'use client';
import { Text } from '@mantine/core';
import { IconPlus } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { TokensQuery as QueryData } from '@/gen/graphql';
import { RevokeTokenMutation, TokensQuery } from '@/graphql/account';
import { Awaited } from '@/parts/awaited';
import { ActionButton, DangerButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Section } from '@/parts/section';
import { Table } from '@/parts/table';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';

const TokenDialog = dynamic(() => import('./token-dialog'), { ssr: false });
const SHOWN = 200;

/** What programs sign in with, in force now. */
export function TokensPanel() {
  const t = useTranslations('account');
  const tShell = useTranslations('shell');
  const tSharing = useTranslations('sharing');
  const moment = useMoment();
  const viewer = useViewer();
  const { data, error, refresh } = usePolledQuery({ query: TokensQuery, variables: { first: SHOWN } });
  const [isMaking, setMaking] = useState(false);
  const [revoked, setRevoked] = useState<QueryData['tokens']['nodes'][number] | null>(null);
  const [, revoke] = useMutation(RevokeTokenMutation);
  const mayMake = viewer.role !== 'auditor';
  const tokens = data?.tokens.nodes;
  return (
    <Section
      title={t('tokens')}
      aside={
        mayMake && (
          <ActionButton icon={IconPlus} size="xs" onClick={() => setMaking(true)}>
            {t('newToken')}
          </ActionButton>
        )
      }
    >
      <Text size="sm" c="dimmed" mb="sm">
        {t('tokensWhat')}
      </Text>
      {!tokens ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : tokens.length === 0 ? (
        <Text size="sm">{t('noTokens')}</Text>
      ) : (
        <Table heads={[t('name'), t('rights'), t('lastUsed'), t('expires'), mayMake ? t('actions') : null]}>
          {tokens.map((token) => (
            <tr key={token.id}>
              <th scope="row">{token.name}</th>
              <td>
                {token.drvm
                  ? `${token.drvm} · ${tSharing(`access.${token.access}`)}`
                  : [tShell(`roles.${token.role}`), token.tenant].filter((word) => word).join(' · ')}
              </td>
              <td className="numeric">{token.lastUsedAt ? moment(token.lastUsedAt) : t('never')}</td>
              <td className="numeric">{token.expiresAt ? moment(token.expiresAt) : t('noEnd')}</td>
              {mayMake && (
                <td>
                  <DangerButton
                    onClick={() => setRevoked(token)}
                    label={t('revokeThis', { name: token.name })}
                  >
                    {t('revoke')}
                  </DangerButton>
                </td>
              )}
            </tr>
          ))}
        </Table>
      )}
      {isMaking && <TokenDialog onClose={() => setMaking(false)} onDone={refresh} />}
      {revoked && (
        <ConfirmDialog
          title={t('revokeThis', { name: revoked.name })}
          what={t('revokeWhat')}
          does={t('revoke')}
          act={() => revoke({ id: revoked.id })}
          onClose={() => setRevoked(null)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}
