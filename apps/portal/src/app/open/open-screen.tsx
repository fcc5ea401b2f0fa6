'use client';

import { useTranslations } from 'next-intl';
import { CombinedError, useClient } from 'urql';
import type { ApplicationJobInput } from '@/gen/graphql';
import { usePolledQuery } from '@/parts/use-polled-query';
import { EntryCard } from '@/session/entry-card';
import { ApplicationsQuery, OpenApplicationMutation } from '../../graphql/interactive';
import { APPLICATION_TITLES, useApplicationTitle } from '../../parts/application-button';
import { StartProgress } from '../../parts/start-progress';

/** Text that is no JSON is passed on as it is, and the API refuses it. */
function parseJob(text: string | undefined): ApplicationJobInput | undefined {
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    return text as ApplicationJobInput;
  }
}

/** The tab of an application until that is ready. */
export function OpenScreen({ drvm, application, job }: { drvm: string; application: string; job?: string }) {
  const t = useTranslations('applications');
  const titleOf = useApplicationTitle();
  const client = useClient();
  const isBuiltIn = Object.hasOwn(APPLICATION_TITLES, application);
  const { data: offered } = usePolledQuery({
    query: ApplicationsQuery,
    variables: { drvm },
    pause: isBuiltIn,
  });
  const title = isBuiltIn
    ? titleOf(application)
    : offered?.applications.find(({ name }) => name === application)?.title;
  const step = async () => {
    const graphQLErrors = await globalThis.drvsHeadStart;
    globalThis.drvsHeadStart = undefined;
    if (graphQLErrors) return { error: new CombinedError({ graphQLErrors }) };
    const { data, error } = await client.mutation(OpenApplicationMutation, {
      drvm,
      application,
      job: parseJob(job),
    });
    return { progress: data?.openApplication, error };
  };
  return (
    <EntryCard title={title ?? t('title')}>
      <StartProgress step={step} onReady={({ url }) => location.replace(url!)} />
    </EntryCard>
  );
}
