'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { CreateTokenMutation } from '@/graphql/account';
import { QuotasQuery } from '@/graphql/departments';
import { Dialog } from '@/parts/dialog';
import { Form, FormEnd } from '@/parts/form';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { ShownOnce } from '@/parts/shown-once';
import { mayManageDrvms, useViewer } from '@/session/session';

/** For how many days; the last one for ever. */
const LIVES = ['30', '90', '365', ''] as const;

/** A token for a program. Administrators may give it fewer rights than they have. */
export function TokenDialog({ onClose, onDone }: { onClose: () => void; onDone: () => void }) {
  const t = useTranslations('account');
  const viewer = useViewer();
  const mayChoose = mayManageDrvms(viewer.role);
  const [{ data: known }] = useQuery({ query: QuotasQuery, pause: !mayChoose });
  const [name, setName] = useState('');
  const [life, setLife] = useState<string>(LIVES[0]);
  const [rights, setRights] = useState<Rights>({ tenant: viewer.tenant ?? null, role: viewer.role });
  const [{ data, error, fetching }, create] = useMutation(CreateTokenMutation);
  const submit = async () => {
    const expiresInDays = life === '' ? null : Number(life);
    const response = await create({ name: name.trim(), expiresInDays, ...rights });
    if (!response.error) onDone();
  };
  return (
    <Dialog onClose={onClose} title={t('newToken')}>
      {data ? (
        <ShownOnce
          title={t('tokenMade', { name: name.trim() })}
          what={t('tokenOnce')}
          secret={data.createToken.token}
          onDone={onClose}
        />
      ) : (
        <Form onSubmit={submit}>
          <TextInput
            label={t('name')}
            name="name"
            description={t('tokenNameHint')}
            required
            maxLength={100}
            value={name}
            onChange={(event) => setName(event.currentTarget.value)}
            data-autofocus
          />
          {mayChoose && (
            <RoleFields
              departments={(known?.tenants.nodes ?? []).map((department) => department.name)}
              rights={rights}
              onChange={setRights}
            />
          )}
          <NativeSelect
            label={t('expires')}
            data={LIVES.map((value) => ({
              value,
              label: value === '' ? t('noEnd') : t('inDays', { days: Number(value) }),
            }))}
            value={life}
            onChange={(event) => setLife(event.currentTarget.value)}
          />
          <FormEnd error={error} does={t('makeToken')} isSending={fetching} onClose={onClose} />
        </Form>
      )}
    </Dialog>
  );
}
