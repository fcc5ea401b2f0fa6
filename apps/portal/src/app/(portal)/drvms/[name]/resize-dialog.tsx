'use client';
import { Checkbox, Group, List, SimpleGrid, Skeleton, Text } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useEffect, useState } from 'react';
import { useMutation } from 'urql';
import type { DrvmDetailQuery, ResizeDrvmInput } from '@/gen/graphql';
import { PlanResizeMutation, ResizeDrvmMutation } from '@/graphql/resize';
import { useAmounts } from '@/parts/amounts';
import { byName } from '@/parts/by-name';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form } from '@/parts/form';
import { Outages } from '@/parts/outages';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Rejected } from '@/parts/rejected';
import { Detail, Note, Strong } from '@/parts/small';
import { Trouble } from '@/parts/trouble';
import { useNodeNames } from '@/parts/use-cluster-map';
import { useWords } from '@/parts/use-words';

type Drvm = NonNullable<DrvmDetailQuery['drvm']>;
const PLAN_AFTER_MS = 400;

const summed = (drvm: Drvm, pick: (slice: Drvm['slices'][number]) => number): number =>
  Math.round(drvm.slices.reduce((sum, slice) => sum + pick(slice), 0) * 1_000) / 1_000;
/** What was typed, where it is another number than `now`. */
const changed = (typed: Quantity, now: number): number | undefined =>
  typed === '' || Number(typed) === now ? undefined : Number(typed);

/** New sums for a DRVM that runs; what would come of them is shown before anything is changed. */
export default function ResizeDialog({ drvm, onClose }: { drvm: Drvm; onClose: () => void }) {
  const t = useTranslations('resize');
  const { reason: inWords } = useWords();
  const { amount } = useAmounts();
  const nodes = useNodeNames();
  // As it was when the dialog opened: the fields hold the changes.
  const [before] = useState(() => ({
    cpu: summed(drvm, (slice) => slice.cpu),
    memoryMiB: summed(drvm, (slice) => slice.memoryMiB),
    diskGiB: summed(drvm, (slice) => slice.diskGiB),
    ceilingCpu: summed(drvm, (slice) => slice.ceilingCpu),
    nodes: drvm.slices.map(({ node }) => node),
  }));
  const [cpu, setCpu] = useState<Quantity>(before.cpu);
  const [memoryMiB, setMemory] = useState<Quantity>(before.memoryMiB);
  const [diskGiB, setDisk] = useState<Quantity>(before.diskGiB);
  // Until it is typed it goes along with what is guaranteed.
  const [typedCeiling, setCeiling] = useState<Quantity | null>(null);
  const ceilingCpu = typedCeiling ?? Math.max(before.ceilingCpu, Number(cpu) || 0);
  const [nodeCount, setNodeCount] = useState<Quantity>(before.nodes.length);
  const [chosen, setChosen] = useState<string[]>(before.nodes);
  const [planned, plan] = useMutation(PlanResizeMutation);
  const [resizing, resize] = useMutation(ResizeDrvmMutation);
  const operation = resizing.data?.resizeDrvm.id ?? null;
  const [previewed, setPreviewed] = useState<number | null>(null);

  const addNodes = chosen.filter((name) => !before.nodes.includes(name));
  const removeNodes = before.nodes.filter((name) => !chosen.includes(name));
  const namesNodes = addNodes.length + removeNodes.length > 0;
  const ceiling = typedCeiling === null ? undefined : changed(typedCeiling, before.ceilingCpu);
  const input: ResizeDrvmInput = {
    cpu: changed(cpu, before.cpu),
    memoryMiB: changed(memoryMiB, before.memoryMiB),
    diskGiB: changed(diskGiB, before.diskGiB),
    ceiling: ceiling === undefined ? undefined : { cpu: ceiling },
    ...(namesNodes ? { addNodes, removeNodes } : { nodeCount: changed(nodeCount, before.nodes.length) }),
  };
  const isValid = ![cpu, memoryMiB, diskGiB, ceilingCpu, input.nodeCount].some(Number.isNaN);
  const wish = JSON.stringify(isValid ? input : {});
  const [wished] = useDebouncedValue(wish, PLAN_AFTER_MS);
  const asksSomething = wished !== '{}';
  const { id, generation } = drvm;
  useEffect(() => {
    setPreviewed(null);
    if (!asksSomething || operation !== null) return;
    void plan({ id, input: JSON.parse(wished) }).then(({ data }) => {
      if (data) setPreviewed(generation);
    });
  }, [id, generation, wished, asksSomething, operation, plan]);

  const steps = planned.data?.planResize.steps ?? [];
  const rejected = planned.data?.planResize.rejected ?? [];
  const names = [...new Set([...before.nodes, ...nodes])].sort(byName);
  return (
    <Dialog title={t('title', { name: drvm.name })} onClose={onClose} size="xl" operation={operation}>
      <Form onSubmit={() => resize({ id, generation: previewed, input })}>
        <Text size="sm">{t('what')}</Text>
        <SimpleGrid cols={{ base: 1, xs: 2, sm: 3 }} className="fields">
          <QuantityInput
            kind="cpu"
            label={t('cpu')}
            name="cpu"
            description={t('now', { amount: amount('cpu', before.cpu) })}
            value={cpu}
            onChange={setCpu}
            min={0.05}
            data-autofocus
          />
          <QuantityInput
            kind="memoryMiB"
            label={t('memory')}
            name="memoryMiB"
            description={t('now', { amount: amount('memoryMiB', before.memoryMiB) })}
            value={memoryMiB}
            onChange={setMemory}
            min={1}
          />
          <QuantityInput
            kind="diskGiB"
            label={t('disk')}
            name="diskGiB"
            description={t('now', { amount: amount('diskGiB', before.diskGiB) })}
            value={diskGiB}
            onChange={setDisk}
            min={0}
          />
          <QuantityInput
            kind="cpu"
            label={t('ceiling')}
            name="ceiling"
            description={t('now', { amount: amount('cpu', before.ceilingCpu) })}
            value={ceilingCpu}
            onChange={setCeiling}
            min={0.05}
          />
          <QuantityInput
            kind="whole"
            label={t('nodeCount')}
            name="nodes"
            description={t(namesNodes ? 'nodesNamed' : 'nodesAny')}
            value={namesNodes ? chosen.length : nodeCount}
            onChange={setNodeCount}
            disabled={namesNodes}
            min={1}
          />
        </SimpleGrid>
        <Checkbox.Group label={t('nodes')} description={t('nodesHint')} value={chosen} onChange={setChosen}>
          <Group mt="xs">
            {names.map((name) => (
              <Checkbox key={name} value={name} label={name} />
            ))}
          </Group>
        </Checkbox.Group>
        <section aria-label={t('preview')} aria-live="polite">
          <Strong mb={4}>{t('preview')}</Strong>
          {!asksSomething ? (
            <Note>{t('nothing')}</Note>
          ) : planned.error ? (
            <Trouble error={planned.error} />
          ) : previewed === null ? (
            <Skeleton h={48} />
          ) : (
            <List size="sm" spacing={4}>
              {steps.map((step) => (
                <List.Item key={`${step.node}/${step.action}`}>
                  <b>
                    {t.has(`actions.${step.action}`)
                      ? t(`actions.${step.action}`, { node: step.node })
                      : step.node}
                  </b>
                  {step.action !== 'slice.remove' &&
                    ` ${amount('cpu', step.cpu)} · ${amount('memoryMiB', step.memoryMiB)} · ${amount('diskGiB', step.diskGiB)}`}
                  <Detail>{inWords(step.reason, step.why?.code)}</Detail>
                </List.Item>
              ))}
            </List>
          )}
          {previewed !== null && <Rejected title={t('rejected', { count: rejected.length })} of={rejected} />}
        </section>
        {previewed !== null && <Outages of={steps.flatMap(({ outages }) => outages ?? [])} />}
        {resizing.error && <Trouble error={resizing.error} />}
        <DialogButtons
          onClose={onClose}
          type="submit"
          loading={resizing.fetching}
          disabled={!asksSomething || previewed === null || wish !== wished}
        >
          {t('resize')}
        </DialogButtons>
      </Form>
    </Dialog>
  );
}
