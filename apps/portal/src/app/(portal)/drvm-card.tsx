'use client';
import { Button, Code, Group, Paper, Stack, Text, Title } from '@mantine/core';
import {
  IconFolder,
  IconListCheck,
  IconPlayerPlay,
  IconPlayerStop,
  IconPower,
  IconStack2,
  IconTerminal2,
} from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { HomeQuery as QueryData } from '@/gen/graphql';
import { StartDrvmMutation, StopDrvmMutation } from '@/graphql/drvm';
import { SshQuery } from '@/graphql/interactive';
import { useAmounts } from '@/parts/amounts';
import { sshCommand } from '@/parts/application-button';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { OperationProgress } from '@/parts/operation-progress';
import { Refusal } from '@/parts/refusal';
import { Note } from '@/parts/small';
import { StateBadge } from '@/parts/state-badge';
import { useDvosKind } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useWords } from '@/parts/use-words';
import { allows } from '@/session/drvm-access';
import { ApplicationButton } from '../../parts/application-button';
import { Waking } from '../../parts/start-progress';

/** With less, the kernel ends VS Code as it starts. */
const VSCODE_MIB = 1_024;

type Drvm = QueryData['home']['drvms'][number];

export function DrvmCard({ drvm }: { drvm: Drvm }) {
  const t = useTranslations('home');
  const format = useFormatter();
  const { amount, bytes } = useAmounts();
  const { phrase } = useWords();
  const kind = useDvosKind(drvm.dvos);
  const sshPort = usePolledQuery({ query: SshQuery, pause: !kind?.logins }).data?.sshServer.port;
  const [started, start] = useMutation(StartDrvmMutation);
  const [operation, setOperation] = useState<string | null>(null);
  const [, stop] = useMutation(StopDrvmMutation);
  const [asked, setAsked] = useState<'stop' | 'wake' | null>(null);
  const { id, name, state, owner, access, expiresAt, deletesAt } = drvm;
  const isUp = state === 'running' || state === 'degraded';
  const hasExpired = !!expiresAt && Date.parse(expiresAt) < Date.now();
  const startsOnUse = drvm.onDemand && state === 'stopped' && allows(access, 'use') && !hasExpired;
  const isUsable = isUp || startsOnUse;
  const mayStart = allows(access, 'manage') && !hasExpired;
  const date = (at: string) => format.dateTime(new Date(at), { dateStyle: 'long', timeStyle: 'short' });
  const link = (label: string, Icon: typeof IconFolder, path: string, query = '') => (
    <Button
      variant="light"
      component={Link}
      href={`/drvms/${encodeURIComponent(name)}${path}?id=${id}${query}`}
      leftSection={<Icon size={16} aria-hidden />}
    >
      {label}
    </Button>
  );
  return (
    <Paper className="card" p="md" radius="md" component="section" aria-label={name}>
      <Stack gap="xs" h="100%">
        <Group justify="space-between" wrap="nowrap">
          <Title order={2} fz={18} style={{ overflowWrap: 'anywhere' }}>
            <DrvmLink name={name} id={id} />
          </Title>
          <StateBadge state={drvm.suspended ? 'suspended' : state} />
        </Group>
        <div>
          <Text size="sm" c="dimmed">
            {access === 'owner' ? t('yours') : owner ? t('shared', { owner, access }) : t('ofDepartment')}
            {drvm.course && ` · ${t('course', { name: drvm.course })}`}
          </Text>
          <Text size="sm">
            {expiresAt ? t(hasExpired ? 'expired' : 'expires', { at: date(expiresAt) }) : t('noExpiry')}
          </Text>
          {drvm.detail && (state === 'degraded' || state === 'failed') && (
            <Text size="sm" fw={600}>
              {phrase(drvm.detail)}
            </Text>
          )}
          {typeof drvm.usedDiskMiB === 'number' && (
            <Text size="sm">
              {t('disk', { used: bytes(drvm.usedDiskMiB * 1024 ** 2), all: amount('diskGiB', drvm.diskGiB) })}
            </Text>
          )}
          {deletesAt && <Text size="sm">{t('deleted', { at: date(deletesAt) })}</Text>}
          {startsOnUse && <Text size="sm">{t('startsOnUse')}</Text>}
          {drvm.idle && !hasExpired && (
            <Text size="sm">
              {t('idle', { action: drvm.idle.action, minutes: Math.round(drvm.idle.afterSeconds / 60) })}
            </Text>
          )}
          {drvm.assignments.map((assignment) => (
            <Text key={assignment.name} size="sm" fw={600}>
              {t('due', { name: assignment.name, path: assignment.path, at: date(assignment.dueAt) })}
            </Text>
          ))}
          {state === 'stopped' && !mayStart && !startsOnUse && (
            <Text size="sm">{t(hasExpired ? 'askToExtend' : 'askToStart')}</Text>
          )}
        </div>
        {sshPort && allows(access, 'use') && !hasExpired && (
          <Code w="fit-content">{sshCommand(sshPort, name)}</Code>
        )}
        {drvm.applications.includes('vscode') && drvm.memoryMiB < VSCODE_MIB && (
          <Note>
            {t('tooSmall', {
              name: 'VS Code',
              needed: amount('memoryMiB', VSCODE_MIB),
              memory: amount('memoryMiB', drvm.memoryMiB),
            })}
          </Note>
        )}
        <Refusal error={started.error} />
        {operation && <OperationProgress key={operation} id={operation} onClose={() => setOperation(null)} />}
        {asked === 'wake' && <Waking drvm={id} onReady={() => setAsked(null)} />}
        {asked === 'stop' && (
          <ConfirmDialog
            title={t('stopThis', { name })}
            what={t('stopWhat')}
            does={t('stop')}
            act={() => stop({ id })}
            onClose={() => setAsked(null)}
          />
        )}
        <Group gap="xs" mt="auto">
          {(isUsable || mayStart) &&
            allows(access, 'use') &&
            drvm.applications.map((application, at) => (
              <ApplicationButton key={application} drvm={id} application={application} isMain={at === 0} />
            ))}
          {isUsable &&
            allows(access, 'use') &&
            kind?.consoles !== false &&
            link(t('console'), IconTerminal2, '/console')}
          {(isUsable || kind?.pooledFiles) && link(t('files'), IconFolder, '/files', '&path=/home')}
          {isUsable && allows(access, 'use') && link(t('run'), IconPlayerPlay, '', '&run=1')}
          {kind?.slurmJobs && isUsable && link(t('jobs'), IconStack2, '/jobs')}
          {kind?.runHistory && link(t('runs'), IconListCheck, '/runs')}
          {(isUp || drvm.suspended) && allows(access, 'manage') && (
            <Button
              variant="default"
              leftSection={<IconPlayerStop size={16} aria-hidden />}
              onClick={() => setAsked('stop')}
            >
              {t('stop')}
            </Button>
          )}
          {(state === 'stopped' || state === 'failed') && mayStart && (
            <Button
              variant={drvm.applications.length > 0 ? 'default' : 'filled'}
              leftSection={<IconPower size={16} aria-hidden />}
              loading={started.fetching}
              onClick={async () =>
                startsOnUse
                  ? setAsked('wake')
                  : setOperation((await start({ id })).data?.startDrvm.id ?? null)
              }
            >
              {t(drvm.suspended ? 'resume' : 'start')}
            </Button>
          )}
        </Group>
      </Stack>
    </Paper>
  );
}
