'use client';
import { Alert, Group, Stack, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ArchiveAuditMutation, VerifyAuditMutation } from '@/graphql/audit';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Refusal } from '@/parts/refusal';
import { SmallButton } from '@/parts/small';
import { useViewer } from '@/session/session';

/** Verifies the audit log's hash chain, and archives its old entries. */
export default function AuditUpkeep(): ReactNode {
  const t = useTranslations('activity.upkeep');
  const { role } = useViewer();
  const [{ data, error, fetching }, verify] = useMutation(VerifyAuditMutation);
  const [, archive] = useMutation(ArchiveAuditMutation);
  const [isArchiving, setArchiving] = useState(false);
  const verified = data?.verifyAudit;
  const archiveBefore = async ({ text }: FormValues) => {
    const response = await archive({ before: new Date(text('before')).toISOString() });
    const made = response.data?.archiveAudit;
    return {
      error: response.error,
      result:
        made &&
        `${t('archived', { entries: made.entries, file: made.file ?? '', host: made.host })} ${made.hasMore ? t('hasMore') : ''}`,
    };
  };
  return (
    <Stack gap="xs" mb="md">
      <Group gap="xs">
        <SmallButton loading={fetching} onClick={() => verify({})}>
          {t('verify')}
        </SmallButton>
        {role === 'supra-admin' && (
          <SmallButton onClick={() => setArchiving(true)}>{t('archive')}</SmallButton>
        )}
      </Group>
      <Refusal error={error} />
      {verified && (
        <Alert color={verified.intact ? 'teal' : 'red'} style={{ overflowWrap: 'anywhere' }}>
          {verified.intact
            ? t('intact', { entries: verified.entries, hash: verified.headHash ?? '–' })
            : t('broken', { entry: verified.firstBroken ?? '?' })}
        </Alert>
      )}
      {isArchiving && (
        <FormDialog
          title={t('archive')}
          what={t('archiveWhat')}
          does={t('archive')}
          act={archiveBefore}
          onClose={() => setArchiving(false)}
        >
          <TextInput
            name="before"
            type="datetime-local"
            max="9999-12-30T00:00"
            label={t('before')}
            required
          />
        </FormDialog>
      )}
    </Stack>
  );
}
