'use client';
import { Alert, Button } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { BASE_PATH } from '@/graphql/addresses';
import Link from '@/parts/link';
import { EntryCard } from '@/session/entry-card';

/** Why a launch was refused, or else the choice of a student whose name or address an account already has. */
export function LaunchScreen({ refused }: { refused?: string }): ReactNode {
  const t = useTranslations('lti');
  if (refused !== undefined)
    return (
      <EntryCard title={t('refusedTitle')}>
        <Alert color="red" role="alert">
          {t(/^\w+$/.test(refused) && t.has(`refused.${refused}`) ? `refused.${refused}` : 'refused.failed')}
        </Alert>
      </EntryCard>
    );
  return (
    <EntryCard title={t('choose.title')} what={t('choose.what')}>
      <Button component={Link} href="/lti/connect">
        {t('choose.own')}
      </Button>
      <NewAccountButton />
    </EntryCard>
  );
}

export function NewAccountButton(): ReactNode {
  const t = useTranslations('lti');
  return (
    <form method="post" action={`${BASE_PATH}/api/v1/lti/new-account`}>
      <Button type="submit" variant="default" fullWidth>
        {t('choose.new')}
      </Button>
    </form>
  );
}
