'use client';
import { Alert, Button, Group, Stack, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { TestMailMutation } from '@/graphql/mail';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';

/** The mail server's verdict on a test message, in place of a dialog's form. */
export function MailTestResult({
  test: { recipient, error },
  onClose,
}: {
  test: { recipient: string; error?: string | null };
  onClose: () => void;
}) {
  const t = useTranslations('mail');
  const tShown = useTranslations('shownOnce');
  return (
    <Stack>
      <Alert color={error ? 'red' : 'teal'} title={t(error ? 'testFailed' : 'testAccepted', { recipient })}>
        {error ?? t('checkInbox')}
      </Alert>
      <Group justify="flex-end">
        <Button onClick={onClose}>{tShown('done')}</Button>
      </Group>
    </Stack>
  );
}

export default function MailTestDialog({ onClose }: Pick<DialogEnds, 'onClose'>) {
  const t = useTranslations('mail');
  const [, test] = useMutation(TestMailMutation);
  return (
    <FormDialog
      title={t('test')}
      does={t('send')}
      isNarrow
      onClose={onClose}
      act={async ({ text }) => {
        const { data, error } = await test({ input: { to: text('to') || undefined } });
        return { error, result: data && <MailTestResult test={data.testMail} onClose={onClose} /> };
      }}
    >
      <TextInput name="to" type="email" label={t('to')} description={t('toHint')} data-autofocus />
    </FormDialog>
  );
}
