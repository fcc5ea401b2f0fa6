import { NativeSelect, SimpleGrid, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateScheduleMutation } from '@/graphql/schedules';
import { Dialog } from '@/parts/dialog';
import { useDrainLimit } from '@/parts/drain-limit';
import { Form, FormEnd } from '@/parts/form';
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
export function ScheduleDialog({
  nodes,
  onClose,
  onDone,
}: {
  nodes: readonly string[];
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('schedules');
  const tPlans = useTranslations('plans');
  const [name, setName] = useState('');
  const [kind, setKind] = useState<string>(KINDS[0]);
  const [node, setNode] = useState(nodes[0] ?? '');
  const [time, setTime] = useState<string>('night');
  const [cron, setCron] = useState<string>(TIMES.night);
  const [timeZone, setTimeZone] = useState(() => Intl.DateTimeFormat().resolvedOptions().timeZone);
  const [missed, setMissed] = useState('skip');
  const { limit, fields } = useDrainLimit();
  const [{ error, fetching }, create] = useMutation(CreateScheduleMutation);
  const submit = async () => {
    const plan = {
      kind,
      node: OF_A_NODE.includes(kind) ? node : null,
      ...(kind === 'drain' && { withinSeconds: limit.drainWithinSeconds, atLimit: limit.atLimit }),
    };
    const response = await create({ input: { name: name.trim(), cron, timeZone, missed, plan } });
    if (!response.error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('create')} size="lg">
      <Form onSubmit={submit}>
        <NameInput description={t('nameHint')} value={name} onChange={setName} />
        <SimpleGrid cols={{ base: 1, xs: 2 }}>
          <NativeSelect
            label={t('plan')}
            data={KINDS.map((value) => ({ value, label: tPlans(`kinds.${value}`) }))}
            value={kind}
            onChange={(event) => setKind(event.currentTarget.value)}
          />
          {OF_A_NODE.includes(kind) && (
            <NativeSelect
              label={t('node')}
              name="node"
              data={[...nodes]}
              value={node}
              onChange={(event) => setNode(event.currentTarget.value)}
            />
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
            value={timeZone}
            onChange={(event) => setTimeZone(event.currentTarget.value)}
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
            onChange={(event) => setCron(event.currentTarget.value)}
          />
        )}
        <NativeSelect
          label={t('missed')}
          data={['skip', 'run-once'].map((value) => ({ value, label: t(`missedRules.${value}`) }))}
          value={missed}
          onChange={(event) => setMissed(event.currentTarget.value)}
        />
        {kind === 'drain' && fields}
        <FormEnd error={error} does={t('create')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
