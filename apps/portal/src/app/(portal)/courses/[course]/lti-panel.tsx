'use client';
import { Alert, Group, Stack, Text } from '@mantine/core';
import { useFormatter, useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import { LtiLinkQuery, SyncLtiCourseMutation, UnlinkLtiCourseMutation } from '@/graphql/lti';
import { ErrorText } from '@/parts/error-text';
import type { ErrorMessage } from '@/parts/errors';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { Refusal } from '@/parts/refusal';
import { Section } from '@/parts/section';
import { Note, SmallButton, Strong } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 10_000;

/** The state of a course's link to Moodle or Canvas; nothing if it has none. */
export default function LtiPanel({ course }: { course: string }): ReactNode {
  const t = useTranslations('lti.course');
  const format = useFormatter();
  const { data, refresh } = usePolledQuery({ query: LtiLinkQuery, variables: { course } }, REFRESH_MS);
  const [syncing, sync] = useMutation(SyncLtiCourseMutation);
  const [, unlink] = useMutation(UnlinkLtiCourseMutation);
  const [isUnlinking, setUnlinking] = useState(false);
  if (!data?.ltiLink) return null;
  const { platform, title, syncedAt, syncError, notEnrolled, unsentMarks } = data.ltiLink;
  const actions = (
    <Group gap="xs">
      <SmallButton loading={syncing.fetching} onClick={() => sync({ course }).then(refresh)}>
        {t('sync')}
      </SmallButton>
      <SmallButton onClick={() => setUnlinking(true)}>{t('unlink')}</SmallButton>
    </Group>
  );
  return (
    <Section title={t('title', { platform })} aside={actions}>
      <Stack gap="xs">
        <Note>
          {t('what', { title })}{' '}
          {syncedAt &&
            t('synced', {
              at: format.dateTime(new Date(syncedAt), { dateStyle: 'medium', timeStyle: 'short' }),
            })}
        </Note>
        <Refusal error={syncing.error} />
        {syncError && (
          <Alert color="orange">
            <ErrorText error={syncError} />
          </Alert>
        )}
        <Waiting title={t('notEnrolled', { count: notEnrolled.length })} rows={notEnrolled} />
        <Waiting
          title={t('unsent', { count: unsentMarks.length })}
          rows={unsentMarks.map(({ assignment, user, error }) => ({
            name: `${user} (${assignment})`,
            error,
          }))}
        />
      </Stack>
      {isUnlinking && (
        <ConfirmDialog
          title={t('unlinkTitle', { title })}
          what={t('unlinkWhat', { count: unsentMarks.length })}
          does={t('unlink')}
          act={() => unlink({ course })}
          onClose={() => setUnlinking(false)}
          onDone={refresh}
        />
      )}
    </Section>
  );
}

/** Lists the names once for each cause. */
function Waiting({
  title,
  rows,
}: {
  title: string;
  rows: { name: string; error?: ErrorMessage | null }[];
}): ReactNode {
  if (rows.length === 0) return null;
  return (
    <div>
      <Strong>{title}</Strong>
      {[...Map.groupBy(rows, ({ error }) => error?.message ?? '')].map(([cause, own]) => (
        <div key={cause}>
          <Text size="sm">{own.map(({ name }) => name).join(', ')}</Text>
          <Note>{own[0]?.error && <ErrorText error={own[0].error} />}</Note>
        </div>
      ))}
    </div>
  );
}
