'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { CreateTokenMutation } from '@/graphql/account';
import { QuotasQuery } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { ShownOnce } from '@/parts/shown-once';
import { mayManageDrvms, useViewer } from '@/session/session';

/** For how many days; the last one for ever. */
const LIVES = ['30', '90', '365', ''] as const;

/** A token for a program. Administrators may give it fewer rights than they have. */
export function TokenDialog(ends: DialogEnds) {
  const t = useTranslations('account');
  const viewer = useViewer();
  const mayChoose = mayManageDrvms(viewer.role);
  const [{ data: known }] = useQuery({ query: QuotasQuery, pause: !mayChoose });
  const [life, setLife] = useState<string>(LIVES[0]);
  const [rights, setRights] = useState<Rights>({ tenant: viewer.tenant ?? null, role: viewer.role });
  const [, create] = useMutation(CreateTokenMutation);
  const act = async ({ text }: FormValues) => {
    const name = text('name');
    const expiresInDays = life === '' ? null : Number(life);
    const { data, error } = await create({ name, expiresInDays, ...rights });
    const result = data && (
      <ShownOnce
        title={t('tokenMade', { name })}
        what={t('tokenOnce')}
        secret={data.createToken.token}
        onDone={ends.onClose}
      />
    );
    return { error, result };
  };
  return (
    <FormDialog title={t('newToken')} does={t('makeToken')} isNarrow act={act} {...ends}>
      <TextInput
        label={t('name')}
        name="name"
        description={t('tokenNameHint')}
        required
        maxLength={100}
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
    </FormDialog>
  );
}
