'use client';
import { Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { SetSiteAccessMutation, TenantGrantsQuery } from '@/graphql/network';
import { Awaited } from '@/parts/awaited';
import { EditButton } from '@/parts/buttons';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { useCursorPages } from '@/parts/lists/use-cursor-pages';
import { Section } from '@/parts/section';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';

type Grant = Gql.TenantGrantsQuery['tenantGrants']['nodes'][number];

/** The folders, or the outbound access and the proxy, that each department's DRVMs have. */
export function TenantGrants({ of }: { of: 'folders' | 'outbound' }): ReactNode {
  const t = useTranslations('network');
  const tConfirm = useTranslations('confirm');
  const tNode = useTranslations('node');
  const isSupra = useViewer().role === 'supra-admin';
  const { after, buttons } = useCursorPages();
  const { data, error, refresh } = usePolledQuery({ query: TenantGrantsQuery, variables: { after } });
  const [edited, setEdited] = useState<Grant>();
  const [, save] = useMutation(SetSiteAccessMutation);
  const hasProxy = of === 'outbound';
  const act = ({ tenant, generation }: Grant, { lines, words, text }: FormValues) =>
    save({
      tenant,
      generation,
      access: hasProxy ? { outbound: words(of), proxy: text('proxy') || null } : { folders: lines(of) },
    });
  return (
    <Section title={t(`sections.${of}`)}>
      {!data ? (
        <Awaited error={error} onRetry={refresh} height={80} />
      ) : (
        <Table
          heads={[
            tNode('department'),
            t(of),
            hasProxy ? t('proxy') : null,
            isSupra ? tConfirm('actions') : null,
          ]}
        >
          {data.tenantGrants.nodes.map((grant) => (
            <tr key={grant.tenant}>
              <th scope="row">{grant.tenant}</th>
              <td style={{ overflowWrap: 'anywhere' }}>{grant[of].join(', ') || '–'}</td>
              {hasProxy && <td>{grant.proxy ?? '–'}</td>}
              {isSupra && (
                <td>
                  <EditButton name={grant.tenant} onClick={() => setEdited(grant)} />
                </td>
              )}
            </tr>
          ))}
        </Table>
      )}
      {buttons(data?.tenantGrants.pageInfo)}
      {edited && (
        <FormDialog
          title={`${t(of)}: ${edited.tenant}`}
          act={(values) => act(edited, values)}
          onClose={() => {
            setEdited(undefined);
            refresh();
          }}
        >
          <Textarea
            name={of}
            label={t(of)}
            description={t(`${of}Hint`)}
            rows={4}
            defaultValue={edited[of].join('\n')}
            data-autofocus
          />
          {hasProxy && (
            <TextInput
              name="proxy"
              label={t('proxy')}
              description={t('proxyHint')}
              defaultValue={edited.proxy ?? ''}
            />
          )}
        </FormDialog>
      )}
    </Section>
  );
}
