'use client';
import { NativeSelect, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation, useQuery } from 'urql';
import { CreateTokenMutation, TokenDrvmsQuery } from '@/graphql/account';
import { QuotasQuery } from '@/graphql/departments';
import { type DialogEnds, FormDialog } from '@/parts/form-dialog';
import type { FormValues } from '@/parts/form-values';
import { type Rights, RoleFields } from '@/parts/role-fields';
import { ShownOnce } from '@/parts/shown-once';
import { allows, useDrvmAccess } from '@/session/drvm-access';
import { mayManageDrvms, useViewer } from '@/session/session';

/** For how many days; the last one for ever. */
const LIVES = ['30', '90', '365', ''] as const;
const LEVELS = ['view', 'use', 'manage'] as const;

/** A token for a program. Administrators may give it fewer rights than they have. */
export default function TokenDialog(ends: DialogEnds) {
  const t = useTranslations('account');
  const viewer = useViewer();
  const mayChoose = mayManageDrvms(viewer.role);
  const [{ data: known }] = useQuery({ query: QuotasQuery, pause: !mayChoose });
  const [{ data: listed }] = useQuery({ query: TokenDrvmsQuery });
  const [drvm, setDrvm] = useInputState('');
  const [life, setLife] = useInputState<string>(LIVES[0]);
  const [rights, setRights] = useState<Rights>({ tenant: viewer.tenant ?? null, role: viewer.role });
  const [, create] = useMutation(CreateTokenMutation);
  const act = async ({ text }: FormValues) => {
    const name = text('name');
    const expiresInDays = life === '' ? null : Number(life);
    const reach = drvm ? { drvm, access: text('access') } : rights;
    const { data, error } = await create({ name, expiresInDays, ...reach });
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
      <NativeSelect
        label={t('tokenReach')}
        name="drvm"
        data={[
          { value: '', label: t('tokenReachesAll') },
          ...(listed?.drvms.nodes ?? []).map(({ id, name, tenant }) => ({
            value: id,
            label: t('tokenReachesOne', { name: viewer.tenant ? name : `${tenant}~${name}` }),
          })),
        ]}
        value={drvm}
        onChange={setDrvm}
      />
      {drvm && <AccessField drvm={drvm} />}
      {mayChoose && !drvm && (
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
        onChange={setLife}
      />
    </FormDialog>
  );
}

function AccessField({ drvm }: { drvm: string }): ReactNode {
  const t = useTranslations('sharing');
  const held = useDrvmAccess(drvm);
  return (
    <NativeSelect
      label={t('level')}
      name="access"
      description={t('levels')}
      data={LEVELS.filter((level) => allows(held, level)).map((value) => ({
        value,
        label: t(`access.${value}`),
      }))}
      defaultValue="use"
    />
  );
}
