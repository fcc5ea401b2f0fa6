'use client';
import { Anchor, Button } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation, useQuery } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { ConnectLtiAccountMutation, LtiLaunchQuery } from '@/graphql/lti';
import { Refusal } from '@/parts/refusal';
import { EntryCard } from '@/session/entry-card';
import { useViewer } from '@/session/session';
import { NewAccountButton } from '../launch-screen';

export function ConnectScreen({ ticket }: { ticket: string }): ReactNode {
  const t = useTranslations('lti.connect');
  const { name } = useViewer();
  const [{ data, error }] = useQuery({ query: LtiLaunchQuery, variables: { ticket } });
  const [connecting, connect] = useMutation(ConnectLtiAccountMutation);
  const confirm = async (): Promise<void> => {
    const path = (await connect({ ticket })).data?.connectLtiAccount.path;
    if (path) location.replace(BASE_PATH + path);
  };
  return (
    <EntryCard title={t('title')} what={data ? t('what', { ...data.ltiLaunch, name }) : undefined}>
      {data && (
        <>
          <Button loading={connecting.fetching} onClick={confirm}>
            {t('does')}
          </Button>
          <Anchor href={`${BASE_PATH}/login?next=/lti/connect`} size="sm">
            {t('other')}
          </Anchor>
        </>
      )}
      <Refusal error={connecting.error ?? error} />
      {connecting.error && <NewAccountButton />}
    </EntryCard>
  );
}
