import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateScheduleMutation } from '@/graphql/schedules';
import { useDrainLimit } from '@/parts/drain-limit';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { NameInput } from '@/parts/name-input';

const KINDS = ['consolidate', 'balance', 'reallocate', 'drain', 'restore'] as const;
const OF_A_NODE: readonly string[] = ['drain', 'restore'];
/** Usual times, as an expression of cron has them. */
const TIMES = {
  night: '0 2 * * *',
  evening: '0 20 * * 1-5',
  weekend: '0 6 * * 6',
  hour: '0 * * * *',
} as const;
const OWN = 'own';

/** A plan to be made and carried out at given times. */
export function ScheduleDialog({ nodes, ...ends }: DialogEnds & { nodes: readonly string[] }) {
  const t = useTranslations('schedules');
  const tPlans = useTranslations('plans');
  const [kind, setKind] = useInputState<string>(KINDS[0]);
  const [node, setNode] = useInputState(nodes[0] ?? '');
  const [time, setTime] = useState<string>('night');
  const [cron, setCron] = useInputState<string>(TIMES.night);
  const [missed, setMissed] = useInputState('skip');
  const { limit, fields } = useDrainLimit();
  const [, create] = useMutation(CreateScheduleMutation);
  const act = ({ text, raw }: FormValues) => {
    const plan = {
      kind,
      node: OF_A_NODE.includes(kind) ? node : null,
      ...(kind === 'drain' && {
        withinSeconds: limit.drainWithinSeconds,
        atLimit: limit.atLimit,
        suspend: limit.suspend,
      }),
    };
    return create({ input: { name: text('name'), cron, timeZone: raw('timeZone'), missed, plan } });
  };
  return (
    <FormDialog title={t('create')} does={t('create')} act={act} {...ends}>
      <NameInput description={t('nameHint')} />
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <NativeSelect
          label={t('plan')}
          data={KINDS.map((value) => ({ value, label: tPlans(`kinds.${value}`) }))}
          value={kind}
          onChange={setKind}
        />
        {OF_A_NODE.includes(kind) && (
          <NativeSelect label={t('node')} name="node" data={[...nodes]} value={node} onChange={setNode} />
        )}
      </SimpleGrid>
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <NativeSelect
          label={t('when')}
          data={[...Object.keys(TIMES), OWN].map((value) => ({ value, label: t(`times.${value}`) }))}
          value={time}
          onChange={(event) => {
            const chosen = event.currentTarget.value;
            setTime(chosen);
            if (chosen in TIMES) setCron(TIMES[chosen as keyof typeof TIMES]);
          }}
        />
        <TextInput
          label={t('timeZone')}
          name="timeZone"
          required
          defaultValue={Intl.DateTimeFormat().resolvedOptions().timeZone}
        />
      </SimpleGrid>
      {time === OWN && (
        <TextInput
          label={t('cron')}
          name="cron"
          description={t('cronHint')}
          required
          ff="monospace"
          value={cron}
          onChange={setCron}
        />
      )}
      <NativeSelect
        label={t('missed')}
        data={['skip', 'run-once'].map((value) => ({ value, label: t(`missedRules.${value}`) }))}
        value={missed}
        onChange={setMissed}
      />
      {kind === 'drain' && fields}
    </FormDialog>
  );
}
