'use client';

import { Group, Loader, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useEffect, useEffectEvent, useState } from 'react';
import { CombinedError, useClient } from 'urql';
import { Trouble } from '@/parts/trouble';
import { WakeDrvmMutation } from '../graphql/interactive';

const ASK_AGAIN_MS = 500;

interface Progress {
  state: string;
  position?: number | null;
  url?: string | null;
  job?: string | null;
  reason?: string | null;
}

/** Repeats `step` while it is shown, until that is ready or refused. Asking is what keeps a place in the line. */
export function StartProgress({
  step,
  onReady,
}: {
  step: () => Promise<{ progress?: Progress; error?: CombinedError }>;
  onReady: (progress: Progress) => void;
}) {
  const t = useTranslations('applications');
  const tReasons = useTranslations('jobs.reasons');
  const [{ progress, error }, setLatest] = useState<Awaited<ReturnType<typeof step>>>({});
  const advance = useEffectEvent(step);
  const finish = useEffectEvent(onReady);
  const hasFailed = error !== undefined;
  useEffect(() => {
    let isShown = !hasFailed;
    void (async () => {
      while (isShown) {
        const latest = await advance();
        if (!isShown) return;
        setLatest(latest);
        if (latest.progress?.state === 'ready') return finish(latest.progress);
        await new Promise((resolve) =>
          setTimeout(resolve, latest.progress?.position ? 4 * ASK_AGAIN_MS : ASK_AGAIN_MS),
        );
      }
    })();
    return () => {
      isShown = false;
    };
  }, [hasFailed]);
  if (error) return <Trouble error={error} onRetry={() => setLatest({})} />;
  return (
    <Group gap="sm" wrap="nowrap" role="status">
      <Loader size="sm" />
      <Text size="sm">
        {progress?.job
          ? t('progress.queued', { job: progress.job })
          : t(`progress.${progress?.state ?? 'ready'}`, { position: progress?.position ?? 0 })}
        {progress?.reason && tReasons.has(progress.reason) && (
          <Text span display="block" inherit c="dimmed">
            {t('progress.reason', { reason: tReasons(progress.reason) })}
          </Text>
        )}
      </Text>
    </Group>
  );
}

export function Waking({ drvm, onReady }: { drvm: string; onReady: () => void }) {
  const client = useClient();
  const step = async () => {
    const { data, error } = await client.mutation(WakeDrvmMutation, { drvm });
    return { progress: data?.wakeDrvm, error };
  };
  return <StartProgress step={step} onReady={onReady} />;
}
