import { Alert, SegmentedControl, Stack, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useEffect, useState } from 'react';
import { useMutation } from 'urql';
import { BASE_PATH } from '@/graphql/addresses';
import { EnrolmentMutation } from '@/graphql/node';
import { Dialog } from '@/parts/dialog';
import { Refusal } from '@/parts/refusal';
import { ShownOnce } from '@/parts/shown-once';
import { useMoment } from '@/parts/use-moment';

const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/;

/** A token with a fingerprint needs TLS, which the API serves on the same port. */
function apiUrl(token: string): string {
  const url = `${token.includes('.') ? 'https:' : location.protocol}//${location.host}${BASE_PATH}`;
  return url.includes('[') ? `'${url}'` : url;
}

const COMMANDS = {
  package: (token: string) => `sudo drvs-agent join ${apiUrl(token)} ${token}`,
  manual: (token: string) =>
    [
      `DRVS_API_URL=${apiUrl(token)}`,
      `DRVS_ENROL_TOKEN=${token}`,
      'DRVS_NODE_NAME=node1 DRVS_HOST=10.0.0.11 DRVS_DATA=/var/lib/drvs-agent',
      'node apps/node-agent/dist/main.js run',
    ].join(' \\\n  '),
};
type Method = keyof typeof COMMANDS;

/** What is run on a host so that it joins; its token serves one node, once. */
export default function EnrolDialog({ onClose }: { onClose: () => void }) {
  const t = useTranslations('enrol');
  const moment = useMoment();
  const [method, setMethod] = useState<Method>('package');
  const [{ data, error }, create] = useMutation(EnrolmentMutation);
  useEffect(() => {
    void create({});
  }, [create]);
  const made = data?.createEnrolmentToken;
  return (
    <Dialog onClose={onClose} title={t('title')} size="lg">
      <Stack>
        <SegmentedControl
          aria-label={t('method')}
          value={method}
          onChange={(value) => setMethod(value as Method)}
          data={[
            { value: 'package', label: t('package') },
            { value: 'manual', label: t('manual') },
          ]}
        />
        <Text size="sm">{t(method === 'package' ? 'withPackage' : 'what')}</Text>
        {LOOPBACK.test(location.hostname) && (
          <Alert color="yellow">{t('loopback', { host: location.hostname })}</Alert>
        )}
        <Refusal error={error} />
        {made && (
          <ShownOnce
            title={t('run')}
            what={t('once', { until: moment(made.expiresAt) })}
            secret={COMMANDS[method](made.token)}
            onDone={onClose}
          />
        )}
      </Stack>
    </Dialog>
  );
}
