'use client';

import { Anchor, Button, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useClient, useMutation } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { setCsrfToken } from '@/graphql/connection';
import { MeQuery } from '@/graphql/session';
import { Refusal } from '@/parts/refusal';
import { JoinDepartmentMutation } from '../../graphql/my-departments';

/** For a person who has an account in another department. Signing in takes another tab, so the link stays in this one. */
export function JoinWithAccount({ token }: { token: string }) {
  const t = useTranslations('setPassword');
  const client = useClient();
  /** Null: nobody is signed in. */
  const [account, setAccount] = useState<string | null>();
  const [{ error, fetching }, join] = useMutation(JoinDepartmentMutation);
  const findAccount = async () => {
    const { data } = await client.query(MeQuery, {}, { requestPolicy: 'network-only' });
    setCsrfToken(data?.me.csrfToken ?? null);
    setAccount(data?.me.name ?? null);
  };
  return (
    <>
      {account ? (
        <Button
          variant="light"
          loading={fetching}
          onClick={async () => (await join({ token })).data && location.assign(`${BASE_PATH}/`)}
        >
          {t('joinAs', { name: account })}
        </Button>
      ) : (
        <Button variant="default" onClick={findAccount}>
          {t('haveAccount')}
        </Button>
      )}
      {account === null && (
        <Text size="sm" role="status">
          <Anchor inherit underline="always" href={`${BASE_PATH}/login`} target="_blank">
            {t('signInFirst')}
          </Anchor>
        </Text>
      )}
      <Refusal error={error} />
    </>
  );
}
