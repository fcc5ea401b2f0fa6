'use client';
import { SimpleGrid, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { BackupRepositoryQuery, SetBackupRepositoryMutation } from '@/graphql/backups';
import { SetSettingMutation, SettingsQuery } from '@/graphql/settings';
import { Awaited } from '@/parts/awaited';
import { Section } from '@/parts/section';
import { Note, SmallButton } from '@/parts/small';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import { FieldsDialog } from './fields-dialog';

const REFRESH_MS = 5_000;
const SCHEDULE = 'backup.schedule';
const RETENTION = { keepLast: 3, keepDaily: 7, keepWeekly: 4, keepMonthly: 6 };
const SECRET = { type: 'password', autoComplete: 'new-password' };

/** Where backups go, and when. */
export function RepositoryPanel() {
  const t = useTranslations('backups');
  const moment = useMoment();
  const { role } = useViewer();
  const repository = usePolledQuery({ query: BackupRepositoryQuery }, REFRESH_MS);
  const settings = usePolledQuery({ query: SettingsQuery });
  const [edited, setEdited] = useState<'repository' | 'schedule'>();
  const [, setRepository] = useMutation(SetBackupRepositoryMutation);
  const [, setSetting] = useMutation(SetSettingMutation);
  const refresh = () => {
    setEdited(undefined);
    repository.refresh();
    settings.refresh();
  };
  if (!repository.data || !settings.data)
    return <Awaited error={repository.error ?? settings.error} onRetry={refresh} height={110} />;
  const { location, passwordFile, nextRunAt, scheduled } = repository.data.backupRepository;
  const stored = settings.data.settings.find(({ key }) => key === SCHEDULE)?.value ?? 'null';
  const schedule = JSON.parse(stored) as Record<string, string | number> | null;
  const saved = JSON.parse(
    settings.data.settings.find(({ key }) => key === 'backup.repository')?.value ?? 'null',
  ) as Record<string, string> | null;
  const editButton = (part: NonNullable<typeof edited>) =>
    role === 'supra-admin' && (
      <SmallButton onClick={() => setEdited(part)}>{t(`change.${part}`)}</SmallButton>
    );
  const saveSchedule = ({ cron, timeZone, ...counts }: Record<string, string>) => {
    const retention = Object.fromEntries(
      Object.entries(counts).map(([name, count]) => [name, Number(count)]),
    );
    return setSetting({
      key: SCHEDULE,
      base: stored,
      value: JSON.stringify(cron ? { ...schedule, cron, ...(timeZone && { timeZone }), ...retention } : null),
    });
  };
  return (
    <SimpleGrid cols={{ base: 1, md: 2 }}>
      <Section title={t('repository')} aside={editButton('repository')}>
        <Text size="sm" ff="monospace" style={{ overflowWrap: 'anywhere' }}>
          {location}
        </Text>
        <Note>{t(passwordFile ? 'passwordInFolder' : 'passwordByHand')}</Note>
      </Section>
      <Section title={t('schedule')} aside={editButton('schedule')}>
        <Text size="sm">
          {schedule
            ? `${schedule.cron} (${schedule.timeZone})`
            : t(scheduled === 'control-plane' ? 'controlPlaneOnly' : 'noSchedule')}
          {nextRunAt && ` · ${t('nextRun', { at: moment(nextRunAt) })}`}
        </Text>
        {schedule && <Note>{t('retention', schedule)}</Note>}
      </Section>
      {edited === 'repository' && (
        <FieldsDialog
          title={t('change.repository')}
          what={t('repositoryWhat')}
          does={t('save')}
          fields={{
            location: { defaultValue: location, required: true },
            password: SECRET,
            accessKeyId: { defaultValue: saved?.accessKeyId },
            secretAccessKey: SECRET,
            region: { defaultValue: saved?.region },
          }}
          act={(values) => setRepository({ input: { location, ...values } })}
          onClose={refresh}
        />
      )}
      {edited === 'schedule' && (
        <FieldsDialog
          title={t('change.schedule')}
          what={t('scheduleWhat')}
          does={t('save')}
          fields={{
            cron: { defaultValue: schedule?.cron ?? '0 3 * * *' },
            timeZone: {
              defaultValue: schedule?.timeZone ?? Intl.DateTimeFormat().resolvedOptions().timeZone,
            },
            ...Object.fromEntries(
              Object.entries(RETENTION).map(([name, count]) => [
                name,
                { type: 'number', min: 0, defaultValue: schedule?.[name] ?? count },
              ]),
            ),
          }}
          act={saveSchedule}
          onClose={refresh}
        />
      )}
    </SimpleGrid>
  );
}
