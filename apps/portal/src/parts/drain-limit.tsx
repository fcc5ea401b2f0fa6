'use client';

import { Checkbox, NumberInput, Radio, Stack } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';

const MAX_HOURS = 168;

type AtLimit = 'save' | 'requeue' | 'end' | 'fail';

interface DrainLimit {
  drainWithinSeconds?: number;
  atLimit: AtLimit;
  suspend: boolean;
}

/** How long a drain waits for what cannot move yet, what it does then, and the fields that ask for both. */
export function useDrainLimit(): { limit: DrainLimit; fields: ReactNode } {
  const t = useTranslations('drainLimit');
  const [hours, setHours] = useState<string | number>('');
  const [chosen, setChosen] = useState<string>('save');
  const [suspend, setSuspend] = useInputState(false);
  const seconds = Math.round(Number(hours) * 3_600);
  const choices: AtLimit[] = seconds > 0 ? ['save', 'requeue', 'end', 'fail'] : ['save', 'fail'];
  const atLimit = choices.find((choice) => choice === chosen) ?? 'save';
  return {
    limit: { ...(seconds > 0 && { drainWithinSeconds: seconds }), atLimit, suspend },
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
        <Radio.Group label={t('jobs')} value={atLimit} onChange={setChosen}>
          <Stack gap="xs" mt="xs">
            {choices.map((choice) => (
              <Radio key={choice} value={choice} label={t(choice)} />
            ))}
          </Stack>
        </Radio.Group>
        <Checkbox
          label={t('suspend')}
          description={t('suspendHint')}
          checked={suspend}
          onChange={setSuspend}
        />
      </Stack>
    ),
  };
}
