'use client';
import { NativeSelect } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { CreateOwnMutation } from '@/graphql/home';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { NameInput } from '@/parts/name-input';

/** A member's own DRVM, from a template of the department. */
export function CreateOwnDialog({ templates, onClose }: { templates: string[]; onClose: () => void }) {
  const t = useTranslations('home');
  const [name, setName] = useState('');
  const [template, setTemplate] = useInputState(templates[0] ?? '');
  const [{ data, error, fetching }, create] = useMutation(CreateOwnMutation);
  return (
    <Dialog title={t('create')} operation={data?.createDrvmFromTemplate.operation.id} onClose={onClose}>
      <Form onSubmit={() => create({ template, name: name.trim() })}>
        <NameInput value={name} onChange={setName} />
        <NativeSelect
          label={t('template')}
          name="template"
          data={templates}
          value={template}
          onChange={setTemplate}
        />
        <FormEnd error={error} does={t('create')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
