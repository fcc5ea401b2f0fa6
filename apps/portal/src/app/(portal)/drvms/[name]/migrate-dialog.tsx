'use client';
import { Button, Group, List, Radio, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import type { DrvmDetailQuery, ProcessFieldsFragment as Process } from '@/gen/graphql';
import { MigrateProcessMutation, MigrationPreviewQuery } from '@/graphql/drvm';
import { useAmounts } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import { Refusal } from '@/parts/refusal';
import { Detail, Strong } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

type Slice = NonNullable<DrvmDetailQuery['drvm']>['slices'][number];
const REFRESH_MS = 3_000;

/** Where to move processes: the nodes of their DRVM, the least loaded first, and what the move to one would take. */
export default function MigrateDialog({
  drvm,
  processes,
  now,
  slices,
  isNative,
  wish,
  onClose,
}: {
  drvm: string;
  /** As they were when the dialog opened: their nodes change while they move. */
  processes: readonly Process[];
  /** Those that the page knows of, as they are. */
  now: readonly Process[];
  slices: Slice[];
  /** They are tasks of native programs, which move with their child processes. */
  isNative: boolean;
  /** The node on which one was dropped. */
  wish: string | null;
  onClose: () => void;
}) {
  const t = useTranslations('migrate');
  const { amount, bytes } = useAmounts();
  const [to, setTo] = useState(wish);
  const [operations, setOperations] = useState<string[]>([]);
  const [refusal, setRefusal] = useState<CombinedError>();
  const [{ fetching }, migrate] = useMutation(MigrateProcessMutation);
  const pids = processes.map(({ pid }) => pid);
  const { data, error } = usePolledQuery(
    {
      query: MigrationPreviewQuery,
      variables: { drvm, pids, to: to ?? '' },
      pause: to === null || operations.length > 0,
    },
    REFRESH_MS,
  );
  const preview = to === null ? undefined : data?.migrationPreview;
  const [first] = processes;
  if (!first) return null;

  const isOne = processes.length === 1;
  const load = (slice: Slice) => slice.usedCpu / (slice.cpu || 1);
  const targets = slices.filter(({ state }) => state !== 'parked').sort((a, b) => load(a) - load(b));
  /** One after another: what has begun goes on when the next is refused. */
  const move = async (target: (process: Process) => string) => {
    setRefusal(undefined);
    const begun: string[] = [];
    for (const process of processes) {
      const response = await migrate({ drvm, pid: process.pid, to: target(process) });
      if (response.error) {
        setRefusal(response.error);
        break;
      }
      begun.push(response.data!.migrateProcess.id);
    }
    if (begun.length > 0) setOperations(begun);
  };
  const nodeNow = (pid: number) => now.find((process) => process.pid === pid)?.node;
  const haveMoved =
    operations.length === processes.length &&
    processes.every(({ pid, node }) => ![undefined, node].includes(nodeNow(pid)));
  return (
    <Dialog
      title={
        isOne
          ? t('title', { pid: first.pid, node: first.node })
          : t('titleOfSeveral', { count: processes.length })
      }
      onClose={onClose}
      size="lg"
      operation={operations}
      afterwards={
        <>
          <Refusal error={refusal} />
          {haveMoved && (
            <Group>
              <Button variant="default" size="xs" onClick={() => move(({ node }) => node)} loading={fetching}>
                {isOne ? t('back', { node: first.node }) : t('allBack')}
              </Button>
            </Group>
          )}
        </>
      }
    >
      <Stack>
        <Text size="sm" ff="monospace" truncate>
          {processes.map(({ command }) => command).join(' · ')}
        </Text>
        <Text size="sm">
          {t(isNative ? 'whatOfTask' : 'what', {
            memory: bytes(processes.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0)),
          })}
        </Text>
        <Radio.Group value={to} onChange={setTo} label={t('target')}>
          <Stack gap="xs" mt="xs">
            {targets.map((slice) => {
              const isHere = processes.every(({ node }) => node === slice.node);
              const isUp = slice.state === 'running';
              return (
                <Radio.Card
                  key={slice.id}
                  value={slice.node}
                  disabled={isHere || !isUp}
                  p="sm"
                  radius="md"
                  aria-label={slice.node}
                >
                  <Group wrap="nowrap" align="flex-start" opacity={isHere || !isUp ? 0.55 : 1}>
                    <Radio.Indicator disabled={isHere || !isUp} />
                    <div>
                      <Strong>
                        {slice.node} {isHere && `· ${t('here')}`} {!isUp && `· ${t('notRunning')}`}
                      </Strong>
                      <Detail className="numeric">
                        {t('load', {
                          used: amount('cpu', slice.usedCpu),
                          cpu: amount('cpu', slice.cpu),
                          memory: amount('memoryMiB', Math.max(0, slice.memoryMiB - slice.usedMemoryMiB)),
                          processes: slice.processes,
                        })}
                      </Detail>
                    </div>
                  </Group>
                </Radio.Card>
              );
            })}
          </Stack>
        </Radio.Group>
        {preview && <Preview {...preview} />}
        <Refusal error={refusal ?? error} />
        <Group justify="flex-end">
          <Button variant="subtle" color="gray" onClick={onClose}>
            {t('cancel')}
          </Button>
          <Button
            onClick={() => to && move(() => to)}
            loading={fetching}
            disabled={!to || preview?.checks.some(({ isStop }) => isStop)}
          >
            {t('migrate')}
          </Button>
        </Group>
      </Stack>
    </Dialog>
  );
}

/** What it would take, and what speaks against it: what stops it in red, what is only to be known in orange. */
function Preview({
  bytes,
  pauseMs,
  preCopied,
  checks,
}: {
  bytes: number;
  pauseMs: number;
  preCopied?: number[] | null;
  checks: { code: string; pid?: number | null; isStop: boolean; text: string }[];
}) {
  const t = useTranslations('migrate');
  const amounts = useAmounts();
  return (
    <div role="status">
      <Text size="sm">{t('preview', { bytes: amounts.bytes(bytes), pause: amounts.duration(pauseMs) })}</Text>
      {preCopied && <Text size="sm">{t('preCopied', { count: preCopied.length })}</Text>}
      <List size="sm">
        {checks.map(({ code, pid, isStop, text }) => (
          <List.Item key={`${code} ${pid}`} c={isStop ? 'red.9' : 'orange.9'} fw={600}>
            {t.has(`checks.${code}`) ? t(`checks.${code}`, { pid: pid ?? 0 }) : text}
          </List.Item>
        ))}
      </List>
    </div>
  );
}
