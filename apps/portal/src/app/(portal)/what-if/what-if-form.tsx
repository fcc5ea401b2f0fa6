'use client';
import {
  Group,
  MultiSelect,
  NativeSelect,
  Paper,
  SegmentedControl,
  SimpleGrid,
  Skeleton,
  Stack,
} from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { IconFlask } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { type FormEvent, useState } from 'react';
import type { CombinedError } from 'urql';
import { useClient, useQuery } from 'urql';
import type { WhatIfQuery as WhatIfData, WhatIfInput } from '@/gen/graphql';
import { PresentQuery, WhatIfQuery } from '@/graphql/what-if';
import { ActionButton } from '@/parts/buttons';
import { byName } from '@/parts/by-name';
import { type Quantity, QuantityInput } from '@/parts/quantity-input';
import { Refusal } from '@/parts/refusal';
import { Supposed } from './supposed';

const PLANNERS = ['none', 'balance', 'consolidate'] as const;

/** The cluster with other nodes, DRVMs or load: asked of the planners that run it, and nothing is changed. */
export default function WhatIfForm() {
  const t = useTranslations('whatIf');
  const client = useClient();
  const [{ data }] = useQuery({ query: PresentQuery });
  const [nodesMore, setNodesMore] = useState<Quantity>(0);
  const [like, setLike] = useInputState('');
  const [removeNodes, setRemoveNodes] = useState<string[]>([]);
  const [drvmsMore, setDrvmsMore] = useState<Quantity>(0);
  const [tenant, setTenant] = useInputState('');
  const [cpu, setCpu] = useState<Quantity>(0.5);
  const [memoryMiB, setMemory] = useState<Quantity>(512);
  const [removeDrvms, setRemoveDrvms] = useState<string[]>([]);
  const [load, setLoad] = useState<Quantity>(100);
  const [planner, setPlanner] = useState<string>(PLANNERS[0]);
  const [isAsking, setAsking] = useState(false);
  const [error, setError] = useState<CombinedError | undefined>();
  const [response, setResponse] = useState<{ asked: WhatIfInput; found: WhatIfData['whatIf'] } | null>(null);

  const nodes = (data?.nodes.nodes ?? []).map(({ name }) => name).sort(byName);
  const tenants = (data?.tenants.nodes ?? []).map(({ name }) => name).sort(byName);
  const ask = async (event: FormEvent) => {
    event.preventDefault();
    const asked: WhatIfInput = {
      load: Number(load) / 100,
      addNodes: Number(nodesMore) > 0 ? [{ like: like || nodes[0]!, count: Number(nodesMore) }] : [],
      removeNodes,
      addDrvms:
        Number(drvmsMore) > 0
          ? [
              {
                tenant: tenant || tenants[0]!,
                cpu: Number(cpu),
                memoryMiB: Number(memoryMiB),
                count: Number(drvmsMore),
              },
            ]
          : [],
      removeDrvms,
      planner,
    };
    setAsking(true);
    const result = await client.query(WhatIfQuery, { input: asked }, { requestPolicy: 'network-only' });
    setAsking(false);
    setError(result.error);
    if (result.data) setResponse({ asked, found: result.data.whatIf });
  };
  if (!data) return <Skeleton h={320} />;
  return (
    <>
      <Paper className="card" p="lg" radius="md" component="form" onSubmit={ask}>
        <Stack gap="md">
          <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="lg">
            <Group align="flex-end" wrap="nowrap" grow>
              <QuantityInput
                kind="whole"
                label={t('addNodes')}
                min={0}
                max={100}
                value={nodesMore}
                onChange={setNodesMore}
              />
              <NativeSelect label={t('like')} data={nodes} value={like} onChange={setLike} />
            </Group>
            <MultiSelect
              label={t('removeNodes')}
              data={nodes}
              value={removeNodes}
              onChange={setRemoveNodes}
              searchable
              clearable
            />
            <Group align="flex-end" wrap="nowrap" grow>
              <QuantityInput
                kind="whole"
                label={t('addDrvms')}
                min={0}
                max={100}
                value={drvmsMore}
                onChange={setDrvmsMore}
              />
              <NativeSelect label={t('department')} data={tenants} value={tenant} onChange={setTenant} />
            </Group>
            <MultiSelect
              label={t('removeDrvms')}
              data={data.drvms.nodes.map((drvm) => ({ value: drvm.id, label: drvm.name }))}
              value={removeDrvms}
              onChange={setRemoveDrvms}
              searchable
              clearable
            />
            {Number(drvmsMore) > 0 && (
              <Group align="flex-end" wrap="nowrap" grow>
                <QuantityInput
                  kind="cpu"
                  required
                  withAsterisk={false}
                  label={t('each')}
                  min={0.05}
                  value={cpu}
                  onChange={setCpu}
                />
                <QuantityInput
                  kind="memoryMiB"
                  required
                  withAsterisk={false}
                  aria-label={`${t('each')} MiB`}
                  min={192}
                  value={memoryMiB}
                  onChange={setMemory}
                />
              </Group>
            )}
          </SimpleGrid>
          <Group align="flex-end" gap="lg">
            <QuantityInput
              kind="percent"
              required
              withAsterisk={false}
              label={t('load')}
              description={t('loadHint')}
              min={0}
              max={10_000}
              w={180}
              value={load}
              onChange={setLoad}
            />
            <Stack gap={4}>
              <label id="planner" htmlFor="planners" style={{ fontSize: 14, fontWeight: 500 }}>
                {t('planner')}
              </label>
              <SegmentedControl
                id="planners"
                aria-labelledby="planner"
                data={PLANNERS.map((value) => ({ value, label: t(`planners.${value}`) }))}
                value={planner}
                onChange={setPlanner}
                style={{ flexWrap: 'wrap' }}
              />
            </Stack>
            <ActionButton icon={IconFlask} iconSize={18} type="submit" loading={isAsking}>
              {t('ask')}
            </ActionButton>
          </Group>
          <Refusal error={error} />
        </Stack>
      </Paper>
      {response && <Supposed asked={response.asked} found={response.found} />}
    </>
  );
}
