'use client';

import { Checkbox, NumberInput, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';

const MAX_HOURS = 168;

interface DrainLimit {
  drainWithinSeconds?: number;
  atLimit?: 'requeue';
}

/** How long a drain waits for what cannot move yet, and the fields that ask for it. */
export function useDrainLimit(): { limit: DrainLimit; fields: ReactNode } {
  const t = useTranslations('drainLimit');
  const [hours, setHours] = useState<string | number>('');
  const [requeues, setRequeues] = useState(false);
  const seconds = Math.round(Number(hours) * 3_600);
  return {
    limit: seconds > 0 ? { drainWithinSeconds: seconds, ...(requeues && { atLimit: 'requeue' }) } : {},
    fields: (
      <Stack gap="xs">
        <NumberInput
          label={t('hours')}
          description={t('hoursHint')}
          min={0}
          max={MAX_HOURS}
          hideControls
          value={hours}
          onChange={setHours}
        />
        {seconds > 0 && (
          <Checkbox
            label={t('requeue')}
            checked={requeues}
            onChange={(event) => setRequeues(event.currentTarget.checked)}
          />
        )}
      </Stack>
    ),
  };
}
