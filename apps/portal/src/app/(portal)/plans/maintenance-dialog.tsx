'use client';
import { Checkbox, Group, NativeSelect, Radio, Stack, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { MaintainNodesMutation } from '@/graphql/plans';
import { Dialog } from '@/parts/dialog';
import { useDrainLimit } from '@/parts/drain-limit';
import { DialogButtons } from '@/parts/form';
import { Note } from '@/parts/small';
import { Trouble } from '@/parts/trouble';

const WORKS = ['wait', 'reboot', 'power-cycle', 'none'] as const;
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
  const [all, setAll] = useInputState(false);
  const [whenReady, setWhenReady] = useInputState(false);
  const [work, setWork] = useState<string>(WORKS[0]);
  const [atOnce, setAtOnce] = useState(1);
  const { limit, fields } = useDrainLimit();
  const [{ data, error, fetching }, maintain] = useMutation(MaintainNodesMutation);

  // In the order of the list, whatever the order in which they were ticked.
  const order = all ? nodes : nodes.filter((name) => chosen.includes(name));

  const begin = () =>
    maintain({
      ...(all ? { all } : { nodes: [...order], whenReady }),
      atOnce: Math.min(atOnce, order.length),
      work,
      ...limit,
    });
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
        <Checkbox label={t('all')} description={t('allHint')} checked={all} onChange={setAll} />
        {!all && (
          <Checkbox.Group label={t('nodes')} value={chosen} onChange={setChosen}>
            <Group mt="xs">
              {nodes.map((name) => (
                <Checkbox key={name} value={name} label={name} />
              ))}
            </Group>
          </Checkbox.Group>
        )}
        <Checkbox
          label={t('whenReady')}
          description={t('whenReadyHint')}
          checked={all || whenReady}
          disabled={all}
          onChange={setWhenReady}
        />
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
          data={Array.from({ length: Math.min(MAX_CONCURRENT_NODES, Math.max(1, order.length)) }, (_, n) =>
            String(n + 1),
          )}
          value={String(Math.min(atOnce, Math.max(1, order.length)))}
          onChange={(event) => setAtOnce(Number(event.currentTarget.value))}
        />
        {fields}
        {error && <Trouble error={error} />}
        <DialogButtons onClose={onClose} onClick={begin} loading={fetching} disabled={order.length === 0}>
          {all ? t('beginAll') : t('begin', { count: order.length })}
        </DialogButtons>
      </Stack>
    </Dialog>
  );
}
