'use client';

import { useTranslations } from 'next-intl';
import { useClient } from 'urql';
import { EntryCard } from '@/session/entry-card';
import { OpenApplicationMutation } from '../../graphql/interactive';
import { APPLICATION_TITLES } from '../../parts/application-button';
import { StartProgress } from '../../parts/start-progress';

/** The tab of an application until that is ready. */
export function OpenScreen({ drvm, application }: { drvm: string; application: string }) {
  const t = useTranslations('applications');
  const client = useClient();
  const step = async () => {
    const { data, error } = await client.mutation(OpenApplicationMutation, { drvm, application });
    return { progress: data?.openApplication, error };
  };
  return (
    <EntryCard
      title={Object.hasOwn(APPLICATION_TITLES, application) ? APPLICATION_TITLES[application]! : t('title')}
    >
      <StartProgress step={step} onReady={({ url }) => location.replace(url!)} />
    </EntryCard>
  );
}
