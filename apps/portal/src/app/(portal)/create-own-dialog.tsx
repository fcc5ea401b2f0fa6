'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateOwnMutation } from '@/graphql/home';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';

/** A member's own DRVM, from a template of the department. */
export function CreateOwnDialog({ templates, onClose }: { templates: string[]; onClose: () => void }) {
  const t = useTranslations('home');
  const tNew = useTranslations('newDrvm');
  const [name, setName] = useState('');
  const [template, setTemplate] = useState(templates[0] ?? '');
  const [{ data, error, fetching }, create] = useMutation(CreateOwnMutation);
  return (
    <Dialog title={t('create')} operation={data?.createDrvmFromTemplate.operation.id} onClose={onClose}>
      <Form onSubmit={() => create({ template, name: name.trim() })}>
        <TextInput
          label={tNew('name')}
          name="name"
          description={tNew('nameHint')}
          value={name}
          onChange={(event) => setName(event.currentTarget.value)}
          required
          data-autofocus
        />
        <NativeSelect
          label={t('template')}
          name="template"
          data={templates}
          value={template}
          onChange={(event) => setTemplate(event.currentTarget.value)}
        />
        <FormEnd error={error} does={t('create')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
