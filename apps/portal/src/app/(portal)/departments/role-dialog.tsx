'use client';
import { Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ChangeUserMutation } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Rights, RoleFields } from '@/parts/role-fields';

/** Other rights for a person. Sessions and tokens of the old ones end. */
export function RoleDialog({
  person,
  departments,
  onClose,
  onDone,
}: {
  person: Rights & { name: string };
  departments: readonly string[];
  onClose: () => void;
  onDone: () => void;
}) {
  const t = useTranslations('departments');
  const [rights, setRights] = useState<Rights>({ tenant: person.tenant, role: person.role });
  const [{ error, fetching }, change] = useMutation(ChangeUserMutation);
  const submit = async () => {
    const response = await change({ name: person.name, input: rights });
    if (!response.error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('changeRoleOf', { name: person.name })}>
      <Form onSubmit={submit}>
        <RoleFields departments={departments} rights={rights} onChange={setRights} />
        <Text size="sm">{t('changeRoleWhat')}</Text>
        <FormEnd error={error} does={t('changeRole')} isSending={fetching} onClose={onClose} />
      </Form>
    </Dialog>
  );
}
