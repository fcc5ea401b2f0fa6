import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { CreateWebhookMutation } from '@/graphql/webhooks';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { ShownOnce } from '@/parts/shown-once';

/** An address that events are sent to. What is sent is signed with a secret, which is shown once. */
export default function WebhookDialog(ends: DialogEnds) {
  const t = useTranslations('webhooks');
  const [, create] = useMutation(CreateWebhookMutation);
  const act = async ({ text, words }: FormValues) => {
    const { data, error } = await create({
      input: { url: text('url'), events: words('events'), description: text('description') },
    });
    const result = data && (
      <ShownOnce
        title={t('made')}
        what={t('secretOnce')}
        secret={data.createWebhook.secret}
        onDone={ends.onClose}
      />
    );
    return { error, result };
  };
  return (
    <FormDialog title={t('create')} does={t('create')} act={act} {...ends}>
      <TextInput
        label={t('url')}
        name="url"
        type="url"
        placeholder="https://chat.example.org/hooks/drvs"
        required
        data-autofocus
      />
      <TextInput label={t('events')} name="events" description={t('eventsHint')} required defaultValue="*" />
      <TextInput label={t('description')} name="description" />
    </FormDialog>
  );
}
