'use client';
import { Button, Group, Paper, SimpleGrid, Skeleton, Stack, Text } from '@mantine/core';
import { useDebouncedValue } from '@mantine/hooks';
import { IconApps, IconPlayerPlay } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { use, useEffect, useState } from 'react';
import { useSubscription } from 'urql';
import type { DrvmDetailQuery, ProcessFieldsFragment as Process } from '@/gen/graphql';
import { EndedProcessesQuery, ProcessesSubscription } from '@/graphql/drvm';
import { ActionButton } from '@/parts/buttons';
import { LiveBadge } from '@/parts/live-badge';
import { OperationProgress } from '@/parts/operation-progress';
import { Heading, Note } from '@/parts/small';
import { useAddress } from '@/parts/use-address';
import { useDvosKind } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, HostDepartment, useDrvmAccess } from '@/session/drvm-access';
import { EndedPrograms } from './ended-programs';
import { FoundDrvm } from './found-drvm';
import { isProgram } from './is-program';
import { PROCESSES_SHOWN, WHOLE_LIST } from './process-search';
import { ProcessesPanel, type ShownProcesses } from './processes-panel';
import { SliceCard } from './slice-card';
import { useIsOwnProcess } from './use-own-process';

const REFRESH_MS = 2_000;
const SEARCH_AFTER_MS = 300;
/** Loaded when they are wanted: the chart library and the dialog are not part of the first load. */
const HistoryPanel = dynamic(() => import('@/parts/history-panel'), {
  ssr: false,
  loading: () => <Skeleton h={300} />,
});
const OutputPanel = dynamic(() => import('./output-panel'), { ssr: false });
const GuestShutdown = dynamic(() => import('./guest-shutdown'), { ssr: false });
const GuestTools = dynamic(() => import('./guest-tools'), { ssr: false });
const GuestsPanel = dynamic(() => import('./guests-panel'), { ssr: false });
const ApplicationsDialog = dynamic(() => import('./applications-dialog'), { ssr: false });
const MigrateDialog = dynamic(() => import('./migrate-dialog'), { ssr: false });
const RunDialog = dynamic(() => import('./run-dialog'), { ssr: false });

export function DrvmScreen({ name, id }: { name: string; id: string | null }) {
  return (
    <FoundDrvm name={name} id={id} tab="overview" everyMs={REFRESH_MS}>
      {(drvm) => <Screen drvm={drvm} />}
    </FoundDrvm>
  );
}

function Screen({ drvm }: { drvm: NonNullable<DrvmDetailQuery['drvm']> }) {
  const t = useTranslations('drvm');
  const tSharing = useTranslations('sharing');
  const access = useDrvmAccess(drvm.id);
  const isAdmitted = use(HostDepartment) !== null;
  const [isOpeningApplication, setOpeningApplication] = useState(false);
  const address = useAddress();
  const [updatedAt, setUpdatedAt] = useState<Date | null>(null);
  const linkedPid = address.written('pid') ?? '';
  const [chosenPid, setChosenPid] = useState(/^\d{1,9}$/.test(linkedPid) ? Number(linkedPid) : null);
  const choose = (pid: number): void => {
    setChosenPid(pid);
    // For a reload; the router would fetch the page again.
    const url = new URL(location.href);
    url.searchParams.set('pid', String(pid));
    url.searchParams.delete('run');
    history.replaceState(null, '', url);
  };
  const isUp = drvm.state === 'running' || drvm.state === 'degraded';
  const ended =
    usePolledQuery({ query: EndedProcessesQuery, variables: { drvm: drvm.id }, pause: !isUp }, REFRESH_MS)
      .data?.endedProcesses ?? [];
  const [marked, setMarked] = useState<readonly Process[]>([]);
  const [migrating, setMigrating] = useState<{ processes: readonly Process[]; to: string | null } | null>(
    null,
  );
  const [search, setSearch] = useState(WHOLE_LIST);
  const [asked] = useDebouncedValue(search, SEARCH_AFTER_MS);
  const [page, setPage] = useState<ShownProcesses | null>(null);
  const pid = migrating?.processes[0]?.pid ?? chosenPid;
  const [{ data }] = useSubscription({
    query: ProcessesSubscription,
    variables: { drvm: drvm.id, pid, first: PROCESSES_SHOWN, ...asked },
  });
  const [draggedFrom, setDraggedFrom] = useState<string | null>(null);
  const [isRunning, setRunning] = useState(address.written('run') !== null);
  const [startedPid, setStartedPid] = useState<number | null>(null);
  const [operation, setOperation] = useState<string | null>(null);

  // The previous page stays until the result of the new search arrives.
  // biome-ignore lint/correctness/useExhaustiveDependencies: what has come is of what was asked for last
  useEffect(() => {
    if (!data) return;
    setPage({ ...data.processPage, after: asked.after });
    setUpdatedAt(new Date());
  }, [data]);
  const isOwn = useIsOwnProcess(drvm, isUp);
  const known = [...(page?.processes ?? []), ...(page?.chosen ? [page.chosen] : [])];
  // The program shown by default stays when it ends; only another choice replaces its output.
  const firstProgram = known.find((process) => isProgram(process) && isOwn(process));
  if (chosenPid === null && firstProgram) setChosenPid(firstProgram.pid);
  const shownPid = chosenPid ?? (page && ended.find(isOwn)?.pid) ?? null;
  const shownCommand = [...known, ...ended].find((process) => process.pid === shownPid)?.command ?? '';
  const migrate = (pid: number, to: string | null) =>
    setMigrating({ processes: known.filter((process) => process.pid === pid).slice(0, 1), to });
  const mark = (process: Process, isMarked: boolean) =>
    setMarked((before) => {
      const others = before.filter(({ pid }) => pid !== process.pid);
      return isMarked ? [...others, process] : others;
    });
  const mayManage = allows(access, 'manage');
  const mayRun = allows(access, 'use');
  const isUsable = isUp || (drvm.onDemand && mayRun);
  const kind = useDvosKind(drvm.dvos);

  return (
    <Stack gap="lg">
      {operation && <OperationProgress key={operation} id={operation} onClose={() => setOperation(null)} />}
      {isOpeningApplication && (
        <ApplicationsDialog
          drvm={drvm.id}
          name={drvm.name}
          hasQueue={kind?.slurmJobs === true}
          onClose={() => setOpeningApplication(false)}
        />
      )}
      {access === 'none' && <Text>{tSharing('recordsOnly')}</Text>}
      <SimpleGrid cols={{ base: 1, sm: 2, lg: Math.min(4, Math.max(3, drvm.slices.length)) }}>
        {drvm.slices.map((slice) => (
          <SliceCard
            key={slice.id}
            slice={slice}
            isPooled={kind?.pooledFiles === true}
            isTarget={draggedFrom !== null && draggedFrom !== slice.node && slice.state === 'running'}
            onDropped={(pid) => migrate(pid, slice.node)}
          />
        ))}
      </SimpleGrid>
      {kind?.guests && drvm.state !== 'stopped' && drvm.state !== 'creating' && (
        <GuestsPanel drvm={drvm.id} mayUse={mayRun}>
          {mayManage && drvm.shutdownSeconds && (
            <GuestShutdown drvm={drvm.id} seconds={drvm.shutdownSeconds} onStop={setOperation} />
          )}
        </GuestsPanel>
      )}
      {kind?.guests && mayRun && <GuestTools drvm={drvm} mayManage={mayManage} />}
      {typeof drvm.usableDiskGiB === 'number' && <Note>{t('usableDisk', { gib: drvm.usableDiskGiB })}</Note>}
      <Paper className="card" p="md" radius="md" component="section">
        <Group justify="space-between" mb="xs">
          <Heading>{t('processes')}</Heading>
          <Group gap="xs">
            <LiveBadge updatedAt={updatedAt} />
            {marked.length > 0 && (
              <Button onClick={() => setMigrating({ processes: marked, to: null })}>
                {t('migrateMarked', { count: marked.length })}
              </Button>
            )}
            {kind?.logins && mayRun && (isUsable || mayManage) && (
              <ActionButton icon={IconApps} variant="light" onClick={() => setOpeningApplication(true)}>
                {t('applications')}
              </ActionButton>
            )}
            {mayRun && isUsable && (
              <ActionButton icon={IconPlayerPlay} variant="light" onClick={() => setRunning(true)}>
                {t('run')}
              </ActionButton>
            )}
          </Group>
        </Group>
        <ProcessesPanel
          drvm={drvm.id}
          isStopped={drvm.state === 'stopped'}
          isSuspended={drvm.suspended}
          page={page}
          search={search}
          onSearch={setSearch}
          chosenPid={shownPid}
          mayChange={mayRun}
          mayMigrate={mayRun && !isAdmitted && kind?.migration !== false && drvm.slices.length > 1}
          marked={marked}
          onChoose={choose}
          onMark={mark}
          onMigrate={(pid) => migrate(pid, null)}
          onDragged={setDraggedFrom}
        />
        <EndedPrograms programs={ended} chosenPid={shownPid} onChoose={choose} />
      </Paper>
      {shownPid !== null && isProgram({ command: shownCommand }) && drvm.state !== 'stopped' && (
        <OutputPanel
          key={`${drvm.id}/${shownPid}`}
          drvm={drvm.id}
          pid={shownPid}
          isJustStarted={shownPid === startedPid}
          command={shownCommand}
        />
      )}
      {!isAdmitted && <HistoryPanel subject={{ drvm: drvm.id }} operations={drvm.operations} />}
      {migrating !== null && (
        <MigrateDialog
          wish={migrating.to}
          drvm={drvm.id}
          processes={migrating.processes}
          now={known}
          slices={drvm.slices}
          isNative={kind?.nativePrograms === true && !kind.guests}
          onClose={() => {
            setMigrating(null);
            setMarked([]);
          }}
        />
      )}
      {isRunning && (
        <RunDialog
          key={String(kind?.nativePrograms === true)}
          drvm={drvm.id}
          isNative={kind?.nativePrograms === true}
          nodes={
            drvm.guests
              ? Array.from({ length: drvm.guests }, (_, nth) => `guest${nth + 1}`)
              : drvm.slices.flatMap(({ node, state }) => (state === 'parked' ? [] : node))
          }
          replicatesByDefault={drvm.replicas > 1 ? drvm.replicate : null}
          onStarted={(started) => {
            choose(started);
            setStartedPid(started);
          }}
          onClose={() => setRunning(false)}
        />
      )}
    </Stack>
  );
}
