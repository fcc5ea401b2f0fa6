'use client';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { DisableTotpMutation, RenewRecoveryCodesMutation } from '@/graphql/totp';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { CodeField } from '@/session/code-field';
import { useViewer } from '@/session/session';
import TotpSetup, { RecoveryCodes } from '@/session/totp-setup';

export type TotpAction = 'setUp' | 'renew' | 'turnOff';

export default function TotpDialog({ action, onClose }: { action: TotpAction; onClose: () => void }) {
  const t = useTranslations('totp');
  const { name } = useViewer();
  const [code, setCode] = useState('');
  const [renewed, renew] = useMutation(RenewRecoveryCodesMutation);
  const [disabled, disable] = useMutation(DisableTotpMutation);
  const submit = async () => {
    if (action === 'renew') await renew({ code });
    else if (!(await disable({ code })).error) onClose();
  };
  const { error, fetching } = action === 'renew' ? renewed : disabled;
  return (
    <Dialog title={t('title')} onClose={onClose} closeOnClickOutside={false}>
      {action === 'setUp' ? (
        <TotpSetup name={name} lead={t('what')} onClose={onClose} onDone={onClose} />
      ) : renewed.data ? (
        <RecoveryCodes codes={renewed.data.renewRecoveryCodes} onDone={onClose} />
      ) : (
        <Form onSubmit={submit}>
          <CodeField value={code} onChange={setCode} />
          <FormEnd error={error} does={t(action)} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
