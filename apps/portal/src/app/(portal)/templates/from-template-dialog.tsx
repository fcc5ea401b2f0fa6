'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { QuotasQuery } from '@/graphql/departments';
import { UseTemplateMutation } from '@/graphql/templates';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { drvmHref } from '@/parts/links';
import { NameInput } from '@/parts/name-input';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';
import type { Template } from './template-dialog';

/** Creates one DRVM from a template, and opens its page. */
export default function FromTemplateDialog({
  template,
  onClose,
}: {
  template: Template;
  onClose: () => void;
}) {
  const t = useTranslations('templates');
  const tNew = useTranslations('newDrvm');
  const router = useRouter();
  const fixedTenant = useViewer().tenant ?? template.tenant;
  const departments = usePolledQuery({ query: QuotasQuery, pause: !!fixedTenant }).data?.tenants.nodes.map(
    ({ name }) => name,
  );
  const [name, setName] = useState('');
  const [owner, setOwner] = useInputState('');
  const [chosenTenant, setTenant] = useInputState<string | undefined>(undefined);
  const tenant = fixedTenant ?? chosenTenant ?? departments?.[0];
  const [{ error, fetching }, create] = useMutation(UseTemplateMutation);
  const submit = async () => {
    const { data } = await create({
      template: template.id,
      name: name.trim(),
      tenant,
      owner: owner.trim() || null,
    });
    const drvm = data?.createDrvmFromTemplate.drvm;
    if (drvm) router.push(drvmHref(drvm.name, drvm.id));
  };
  return (
    <Dialog title={t('useOf', { name: template.name })} onClose={onClose}>
      <Form onSubmit={submit}>
        <NameInput value={name} onChange={setName} />
        {!fixedTenant && (
          <NativeSelect label={tNew('department')} data={departments} value={tenant} onChange={setTenant} />
        )}
        <TextInput
          name="owner"
          label={tNew('owner')}
          description={tNew('ownerHint')}
          value={owner}
          onChange={setOwner}
        />
        <FormEnd error={error} does={tNew('create')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
