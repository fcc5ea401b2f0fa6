'use client';
import { Checkbox, Group, NativeSelect, Radio, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { MaintainNodesMutation } from '@/graphql/plans';
import { Dialog } from '@/parts/dialog';
import { useDrainLimit } from '@/parts/drain-limit';
import { DialogButtons } from '@/parts/form';
import { Note } from '@/parts/small';
import { Trouble } from '@/parts/trouble';

const WORKS = ['wait', 'power-cycle', 'none'] as const;
const MAX_CONCURRENT_NODES = 16;

/** Nodes one after another, or some at a time: emptied, worked on, and given back. */
export default function MaintenanceDialog({
  nodes,
  onClose,
}: {
  nodes: readonly string[];
  onClose: () => void;
}) {
  const t = useTranslations('maintenance');
  const [chosen, setChosen] = useState<string[]>([]);
  const [work, setWork] = useState<string>(WORKS[0]);
  const [atOnce, setAtOnce] = useState(1);
  const { limit, fields } = useDrainLimit();
  const [{ data, error, fetching }, maintain] = useMutation(MaintainNodesMutation);

  const begin = () => {
    // In the order of the list, whatever the order in which they were ticked.
    const order = nodes.filter((name) => chosen.includes(name));
    return maintain({ nodes: order, atOnce: Math.min(atOnce, order.length), work, ...limit });
  };
  return (
    <Dialog
      title={t('title')}
      onClose={onClose}
      size="lg"
      operation={data?.maintainNodes.id}
      afterwards={<Note>{t(work === 'wait' ? 'awaits' : 'goesOn')}</Note>}
    >
      <Stack>
        <Text size="sm">{t('what')}</Text>
        <Checkbox.Group label={t('nodes')} value={chosen} onChange={setChosen}>
          <Group mt="xs">
            {nodes.map((name) => (
              <Checkbox key={name} value={name} label={name} />
            ))}
          </Group>
        </Checkbox.Group>
        <Radio.Group label={t('work')} value={work} onChange={setWork}>
          <Stack gap="xs" mt="xs">
            {WORKS.map((each) => (
              <Radio key={each} value={each} label={t(`works.${each}`)} description={t(`about.${each}`)} />
            ))}
          </Stack>
        </Radio.Group>
        <NativeSelect
          label={t('atOnce')}
          w={160}
          data={Array.from({ length: Math.min(MAX_CONCURRENT_NODES, Math.max(1, chosen.length)) }, (_, n) =>
            String(n + 1),
          )}
          value={String(Math.min(atOnce, Math.max(1, chosen.length)))}
          onChange={(event) => setAtOnce(Number(event.currentTarget.value))}
        />
        {fields}
        {error && <Trouble error={error} />}
        <DialogButtons onClose={onClose} onClick={begin} loading={fetching} disabled={chosen.length === 0}>
          {t('begin', { count: chosen.length })}
        </DialogButtons>
      </Stack>
    </Dialog>
  );
}
