import { TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateWebhookMutation } from '@/graphql/webhooks';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { ShownOnce } from '@/parts/shown-once';

/** An address that events are sent to. What is sent is signed with a secret, which is shown once. */
export function WebhookDialog({ onClose, onDone }: { onClose: () => void; onDone: () => void }) {
  const t = useTranslations('webhooks');
  const [url, setUrl] = useState('');
  const [events, setEvents] = useState('*');
  const [description, setDescription] = useState('');
  const [{ data, error, fetching }, create] = useMutation(CreateWebhookMutation);
  const submit = async () => {
    const kinds = events.split(/[\s,]+/).filter(Boolean);
    const response = await create({
      input: { url: url.trim(), events: kinds, description: description.trim() },
    });
    if (!response.error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('create')} size="lg">
      {data ? (
        <ShownOnce
          title={t('made')}
          what={t('secretOnce')}
          secret={data.createWebhook.secret}
          onDone={onClose}
        />
      ) : (
        <Form onSubmit={submit}>
          <TextInput
            label={t('url')}
            name="url"
            type="url"
            placeholder="https://chat.example.org/hooks/drvs"
            required
            value={url}
            onChange={(event) => setUrl(event.currentTarget.value)}
            data-autofocus
          />
          <TextInput
            label={t('events')}
            name="events"
            description={t('eventsHint')}
            required
            value={events}
            onChange={(event) => setEvents(event.currentTarget.value)}
          />
          <TextInput
            label={t('description')}
            name="description"
            value={description}
            onChange={(event) => setDescription(event.currentTarget.value)}
          />
          <FormEnd error={error} does={t('create')} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
