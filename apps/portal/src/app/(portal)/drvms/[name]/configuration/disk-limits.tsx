'use client';
import { Group, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ComponentProps, ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { DiskPolicyQuery, SetAccountDiskLimitMutation, SetDiskPolicyMutation } from '@/graphql/people';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { EditButton } from '@/parts/buttons';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { Meter } from '@/parts/meter';
import { usePolledQuery } from '@/parts/use-polled-query';

const MIB = 1024 ** 2;

type Account = Gql.DrvmAccountsQuery['drvmAccounts'][number];

export function AccountDiskUse({
  diskUsedBytes: used,
  diskAllowedBytes: allowed,
}: Pick<Account, 'diskUsedBytes' | 'diskAllowedBytes'>): ReactNode {
  const t = useTranslations('accounts.disk');
  if (typeof used !== 'number' || typeof allowed !== 'number') return t('notMeasured');
  return (
    <>
      <Meter metric="memoryMiB" label={t('usedAllowed')} capacity={allowed / MIB} used={used / MIB} />
      {used > allowed && (
        <Text size="xs" fw={600}>
          {t('over')}
        </Text>
      )}
    </>
  );
}

export function AccountDiskLimit({
  drvm,
  name,
  diskLimitMiB,
  mayManage,
  onChange,
}: {
  drvm: string;
  name: string;
  diskLimitMiB: Account['diskLimitMiB'];
  mayManage: boolean;
  onChange: () => void;
}): ReactNode {
  const t = useTranslations('accounts.disk');
  const { amount } = useAmounts();
  const [, setLimit] = useMutation(SetAccountDiskLimitMutation);
  return (
    <Group gap="xs">
      {diskLimitMiB ? amount('memoryMiB', diskLimitMiB) : t('default')}
      {mayManage && (
        <LimitEditor
          title={t('limitOf', { name })}
          what={t('limitWhat')}
          limitMiB={diskLimitMiB}
          save={(limitMiB) => setLimit({ drvm, account: name, limitMiB })}
          onClose={onChange}
        />
      )}
    </Group>
  );
}

export function DefaultDiskLimit({ drvm, mayManage }: { drvm: string; mayManage: boolean }): ReactNode {
  const t = useTranslations('accounts.disk');
  const { amount } = useAmounts();
  const { data, error, refresh } = usePolledQuery({ query: DiskPolicyQuery, variables: { drvm } });
  const [, setPolicy] = useMutation(SetDiskPolicyMutation);
  if (data === undefined) return <Awaited error={error} onRetry={refresh} height={30} />;
  const limitMiB = data.diskPolicy.defaultLimitMiB;
  return (
    <Group gap="xs" my="xs">
      <Text size="sm">
        {limitMiB ? t('defaultIs', { limit: amount('memoryMiB', limitMiB) }) : t('noDefault')}
      </Text>
      {mayManage && (
        <LimitEditor
          title={t('defaultTitle')}
          what={t('defaultWhat')}
          limitMiB={limitMiB}
          save={(defaultLimitMiB) => setPolicy({ drvm, defaultLimitMiB })}
          onClose={refresh}
        />
      )}
    </Group>
  );
}

function LimitEditor({
  title,
  what,
  limitMiB,
  save,
  onClose,
}: {
  title: string;
  what: string;
  limitMiB: number | null | undefined;
  save: (limitMiB: number | null) => ReturnType<ComponentProps<typeof FormDialog>['act']>;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('accounts.disk');
  const [isOpen, setOpen] = useState(false);
  const close = (): void => {
    setOpen(false);
    onClose();
  };
  return (
    <>
      <EditButton name={title} onClick={() => setOpen(true)} />
      {isOpen && (
        <FormDialog
          title={title}
          what={what}
          act={({ number }) => save(mibOf(number('limitGiB')))}
          onClose={close}
        >
          <TextInput
            name="limitGiB"
            label={t('limitGiB')}
            type="number"
            min={0.001}
            max={2_000_000}
            step="any"
            defaultValue={limitMiB ? Number((limitMiB / 1024).toFixed(4)) : ''}
          />
        </FormDialog>
      )}
    </>
  );
}

const mibOf = (gib: number | null): number | null => (gib === null ? null : Math.round(gib * 1024));
