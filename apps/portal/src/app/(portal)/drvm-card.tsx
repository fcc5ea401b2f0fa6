'use client';
import { Anchor, Button, Group, Paper, Stack, Text } from '@mantine/core';
import { IconPower } from '@tabler/icons-react';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import type { HomeQuery as QueryData } from '@/gen/graphql';
import { StartDrvmMutation, StopDrvmMutation } from '@/graphql/drvm';
import { SshQuery } from '@/graphql/interactive';
import { useErrorText } from '@/i18n/use-error-text';
import { useAmounts } from '@/parts/amounts';
import { ActionButton, TextButton } from '@/parts/buttons';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import Link from '@/parts/link';
import { DrvmLink } from '@/parts/links';
import { OperationProgress } from '@/parts/operation-progress';
import { Refusal } from '@/parts/refusal';
import { Heading, Note, Strong } from '@/parts/small';
import { SshCommand } from '@/parts/ssh-command';
import { StateBadge } from '@/parts/state-badge';
import { useDvosKind } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';
import { allows, HostDepartment, hostDepartmentOf } from '@/session/drvm-access';
import { useViewer } from '@/session/session';
import { ApplicationButton, applicationHref, useApplicationTitle } from '../../parts/application-button';
import { Waking } from '../../parts/start-progress';

/** With less, the kernel ends VS Code as it starts. */
const VSCODE_MIB = 1_024;

type Drvm = QueryData['home']['drvms'][number];

export function DrvmCard({ drvm }: { drvm: Drvm }) {
  const t = useTranslations('home');
  const format = useFormatter();
  const { amount, bytes } = useAmounts();
  const translate = useErrorText();
  const kind = useDvosKind(drvm.dvos);
  const sshPort = usePolledQuery({ query: SshQuery, pause: !kind?.logins }).data?.sshServer.port;
  const [started, start] = useMutation(StartDrvmMutation);
  const [operation, setOperation] = useState<string | null>(null);
  const [, stop] = useMutation(StopDrvmMutation);
  const [asked, setAsked] = useState<'stop' | 'wake' | null>(null);
  const { id, name, state, owner, access, expiresAt, deletesAt } = drvm;
  const host = hostDepartmentOf(useViewer(), drvm.tenant);
  const isUp = state === 'running' || state === 'degraded';
  const hasExpired = !!expiresAt && Date.parse(expiresAt) < Date.now();
  const startsOnUse = drvm.onDemand && state === 'stopped' && allows(access, 'use') && !hasExpired;
  const isUsable = isUp || startsOnUse;
  const mayStart = allows(access, 'manage') && !hasExpired;
  const date = (at: string) => format.dateTime(new Date(at), { dateStyle: 'long', timeStyle: 'short' });
  const mayUse = allows(access, 'use');
  const titleOf = useApplicationTitle();
  const [application, ...otherApplications] = (isUsable || mayStart) && mayUse ? drvm.applications : [];
  const offersStart = (state === 'stopped' || state === 'failed') && mayStart;
  const links = [
    { label: t('console'), path: '/console', isOffered: isUsable && mayUse && kind?.consoles !== false },
    {
      label: t('files'),
      path: '/files',
      query: kind && !kind.logins ? '&path=/home' : '',
      isOffered: isUsable || kind?.pooledFiles,
    },
    { label: t('run'), path: '', query: '&run=1', isOffered: isUsable && mayUse },
    { label: t('jobs'), path: '/jobs', isOffered: kind?.slurmJobs && isUsable },
    { label: t('runs'), path: '/runs', isOffered: kind?.runHistory },
  ].flatMap(({ label, path, query = '', isOffered }) =>
    isOffered ? { label, href: `/drvms/${encodeURIComponent(name)}${path}?id=${id}${query}` } : [],
  );
  // One button is the main action: an application, or else the start, or else the first screen.
  const mainLink = application || offersStart ? undefined : links.shift();
  const startLabel = t(drvm.suspended ? 'resume' : 'start');
  const begin = async (): Promise<void> =>
    startsOnUse ? setAsked('wake') : setOperation((await start({ id })).data?.startDrvm.id ?? null);
  return (
    <Paper className="card" p="md" radius="md" component="section" aria-label={name}>
      <Stack gap="xs" h="100%">
        <Group justify="space-between" wrap="nowrap">
          <Heading style={{ overflowWrap: 'anywhere' }}>
            <DrvmLink name={name} id={id} />
          </Heading>
          <StateBadge state={drvm.suspended ? 'suspended' : state} />
        </Group>
        <div>
          <Note>
            {access === 'owner'
              ? t('yours')
              : owner
                ? t('shared', { owner, access })
                : host
                  ? t('ofHost', { department: host })
                  : t('ofDepartment')}
            {drvm.course && ` · ${t('course', { name: drvm.course })}`}
          </Note>
          <Text size="sm">
            {expiresAt ? t(hasExpired ? 'expired' : 'expires', { at: date(expiresAt) }) : t('noExpiry')}
          </Text>
          {drvm.detail && (state === 'degraded' || state === 'failed') && (
            <Strong>{translate(drvm.detailText ?? drvm.detail)}</Strong>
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
            <Strong key={assignment.name}>
              {t('due', { name: assignment.name, path: assignment.path, at: date(assignment.dueAt) })}
            </Strong>
          ))}
          {state === 'stopped' && !mayStart && !startsOnUse && (
            <Text size="sm">
              {t(!hasExpired ? 'askToStart' : kind?.pooledFiles ? 'filesRemain' : 'askToExtend')}
            </Text>
          )}
        </div>
        {sshPort && allows(access, 'use') && !hasExpired && (
          <HostDepartment value={host}>
            <SshCommand port={sshPort} drvm={name} />
          </HostDepartment>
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
        <Group gap="xs" mt="auto" style={{ columnGap: 'var(--mantine-spacing-md)' }}>
          {application && <ApplicationButton drvm={id} application={application} />}
          {offersStart && !application && (
            <ActionButton icon={IconPower} loading={started.fetching} onClick={begin}>
              {startLabel}
            </ActionButton>
          )}
          {mainLink && (
            <Button component={Link} href={mainLink.href}>
              {mainLink.label}
            </Button>
          )}
          {otherApplications.map((other) => (
            <Anchor
              key={other}
              href={applicationHref(id, other)}
              target="_blank"
              rel="noopener"
              size="sm"
              py={4}
            >
              {titleOf(other)}
            </Anchor>
          ))}
          {links.map(({ label, href }) => (
            <Anchor key={href} component={Link} href={href} size="sm" py={4}>
              {label}
            </Anchor>
          ))}
          {offersStart && application && (
            <TextButton size="sm" py={4} onClick={begin}>
              {startLabel}
            </TextButton>
          )}
          {(isUp || drvm.suspended) && allows(access, 'manage') && (
            <TextButton size="sm" py={4} onClick={() => setAsked('stop')}>
              {t('stop')}
            </TextButton>
          )}
        </Group>
      </Stack>
    </Paper>
  );
}
