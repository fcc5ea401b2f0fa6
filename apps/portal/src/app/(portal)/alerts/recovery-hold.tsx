import { Alert, Button, Checkbox } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ConfirmRecoveryMutation, RecoveryQuery } from '@/graphql/alerts';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

const REFRESH_MS = 10_000;

/** What is on hold since the database was restored, until a supra-administrator confirms it. */
export function RecoveryHold() {
  const t = useTranslations('alerts.recovery');
  const moment = useMoment();
  const { data, refresh } = usePolledQuery({ query: RecoveryQuery }, REFRESH_MS);
  const [, confirm] = useMutation(ConfirmRecoveryMutation);
  const [isConfirming, setConfirming] = useState(false);
  const [keepCredentials, setKeepCredentials] = useInputState(false);
  if (!data?.recovery.restoredAt) return null;
  const { restoredAt, leases, deletions, silentNodes, users, tokens, sshKeys } = data.recovery;
  const held = [
    t('credentials', { users, tokens, sshKeys }),
    t('retention'),
    ...leases.map(({ tenant, drvm, endsAt }) => t('lease', { tenant, drvm, at: moment(endsAt) })),
    ...deletions.map((drvm) => t('deletion', { drvm })),
    ...silentNodes.map((node) => t('access', { node })),
  ];
  return (
    <Alert color="orange" role="status" title={t('title', { at: moment(restoredAt) })}>
      {t('held')}
      <ul>
        {[...new Set(held)].map((line) => (
          <li key={line}>{line}</li>
        ))}
      </ul>
      <Button variant="default" onClick={() => setConfirming(true)}>
        {t('confirm')}…
      </Button>
      {isConfirming && (
        <ConfirmDialog
          title={t('confirm')}
          what={t('effect', { count: deletions.length })}
          does={t('confirm')}
          act={() => confirm({ keepCredentials })}
          onClose={() => setConfirming(false)}
          onDone={refresh}
        >
          <Checkbox
            label={t('keepCredentials')}
            description={t('keepCredentialsHint')}
            checked={keepCredentials}
            onChange={setKeepCredentials}
          />
        </ConfirmDialog>
      )}
    </Alert>
  );
}
