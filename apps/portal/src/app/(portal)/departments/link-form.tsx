'use client';
import { Alert, Button, Checkbox, Group, SegmentedControl, Stack, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useLocale, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateAccountLinkMutation } from '@/graphql/account-links';
import { Form, FormEnd } from '@/parts/form';
import { ShownOnce } from '@/parts/shown-once';
import { useMoment } from '@/parts/use-moment';

/** A one-time link for a user, to mail or to hand over. */
export function LinkForm({
  name,
  email,
  firstPurpose,
  onClose,
}: {
  name: string;
  email?: string | null;
  firstPurpose: 'invitation' | 'reset';
  onClose: () => void;
}) {
  const t = useTranslations('links');
  const tShown = useTranslations('shownOnce');
  const language = useLocale();
  const moment = useMoment();
  const [purpose, setPurpose] = useState<string>(firstPurpose);
  const [mail, setMail] = useInputState(false);
  const [{ data, error, fetching }, create] = useMutation(CreateAccountLinkMutation);
  if (!data)
    return (
      <Form onSubmit={() => create({ user: name, input: { purpose, mail, language } })}>
        <Text size="sm">{t('what', { name })}</Text>
        <SegmentedControl
          aria-label={t('purpose')}
          data={['invitation', 'reset'].map((value) => ({ value, label: t(value) }))}
          value={purpose}
          onChange={setPurpose}
        />
        {email && <Checkbox label={t('mail', { email })} checked={mail} onChange={setMail} />}
        <FormEnd error={error} does={t(mail ? 'send' : 'create')} isSending={fetching} onClose={onClose} />
      </Form>
    );
  const { url, mailedTo, expiresAt } = data.createAccountLink;
  const validity = t('validity', { until: moment(expiresAt) });
  if (url)
    return (
      <ShownOnce
        title={t('created', { name })}
        what={`${validity} ${t('handOver')}`}
        secret={url}
        onDone={onClose}
      />
    );
  return (
    <Stack>
      <Alert color="teal" title={t('mailed', { email: mailedTo ?? '' })}>
        {validity}
      </Alert>
      <Group justify="flex-end">
        <Button onClick={onClose}>{tShown('done')}</Button>
      </Group>
    </Stack>
  );
}
