'use client';
import { Button, Checkbox, Divider, Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useId, useState } from 'react';
import { type CombinedError, useMutation } from 'urql';
import { GroupsQuery } from '@/graphql/groups';
import { SetOwnerMutation, ShareMutation, SharingQuery, UnshareMutation } from '@/graphql/sharing';
import { Awaited } from '@/parts/awaited';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { Refusal } from '@/parts/refusal';
import { Detail } from '@/parts/small';
import { usePolledQuery } from '@/parts/use-polled-query';
import { AdmittedDepartments, isDepartment } from './admitted-departments';

const ACCESS = ['view', 'use', 'manage'] as const;

/** The owner of a DRVM and its shares. A change takes effect at once, unless it could end somebody's work. */
export default function SharingDialog({
  drvm: { id: drvm, name, tenant, accounts },
  onClose,
}: {
  drvm: { id: string; name: string; tenant: string; accounts?: string | null };
  onClose: () => void;
}) {
  const t = useTranslations('sharing');
  const { data, error, refresh } = usePolledQuery({
    query: SharingQuery,
    variables: { drvm },
    requestPolicy: 'network-only',
  });
  const groups = usePolledQuery({ query: GroupsQuery }).data?.groups.nodes.filter(
    (group) => group.tenant === tenant,
  );
  const groupList = useId();
  const [grantee, setGrantee] = useInputState('');
  const [access, setAccess] = useInputState('view');
  const [refusal, setRefusal] = useState<CombinedError>();
  /** A share that is to be removed, or lowered to `view`. */
  const [losing, setLosing] = useState<{ grantee: string; keepsView: boolean }>();
  const [, share] = useMutation(ShareMutation);
  const [, unshare] = useMutation(UnshareMutation);
  const [, setOwner] = useMutation(SetOwnerMutation);
  const apply = async (change: Promise<{ error?: CombinedError }>): Promise<boolean> => {
    const response = await change;
    setRefusal(response.error);
    refresh();
    return response.error === undefined;
  };
  const add = async () => {
    if (await apply(share({ drvm, grantee: grantee.trim(), access }))) setGrantee('');
  };
  const change = (grantee: string, access: string): void =>
    access === 'view'
      ? setLosing({ grantee, keepsView: true })
      : void apply(share({ drvm, grantee, access }));
  const sharing = data?.sharing;
  const shares = sharing?.shares.filter((share) => !isDepartment(share)) ?? [];
  const levels = ACCESS.filter((value) => sharing?.isPrivate || value !== 'manage').map((value) => ({
    value,
    label: t(`access.${value}`),
  }));
  return (
    <Dialog
      title={t('title', { name })}
      size="lg"
      closeOnEscape={!losing}
      trapFocus={!losing}
      onClose={onClose}
    >
      {!sharing ? (
        <Awaited error={error} onRetry={refresh} height={160} />
      ) : (
        <Stack>
          <Text size="sm">
            {sharing.owner
              ? t('private', { owner: sharing.owner })
              : t(sharing.isPrivate ? 'ownerless' : 'open')}
            {sharing.course && ` ${t('courseStaff', { course: sharing.course })}`}
          </Text>
          {sharing.access === 'admin' && (
            <OwnerForm
              key={sharing.owner}
              isPrivate={sharing.isPrivate}
              onSubmit={(owner) => apply(setOwner({ drvm, owner }))}
            />
          )}
          {(sharing.isPrivate || sharing.access === 'admin') && (
            <>
              <Divider />
              {shares.length === 0 && <Text size="sm">{t('none')}</Text>}
              {shares.map(({ grantee, access }) => (
                <Group key={grantee} gap="xs">
                  <Text flex="1 1 140px" style={{ overflowWrap: 'anywhere' }}>
                    {grantee}
                  </Text>
                  <NativeSelect
                    aria-label={t('accessOf', { grantee })}
                    data={levels}
                    value={access}
                    onChange={(event) => change(grantee, event.currentTarget.value)}
                  />
                  <Button
                    variant="default"
                    aria-label={t('withdrawOf', { grantee })}
                    onClick={() =>
                      access === 'view'
                        ? apply(unshare({ drvm, grantee }))
                        : setLosing({ grantee, keepsView: false })
                    }
                  >
                    {t('withdraw')}
                  </Button>
                </Group>
              ))}
              <Form onSubmit={add} gap="xs">
                <Group gap="xs" align="flex-end">
                  <TextInput
                    flex="1 1 200px"
                    label={t('grantee')}
                    description={t('granteeHint')}
                    list={groupList}
                    autoComplete="off"
                    value={grantee}
                    onChange={setGrantee}
                    required
                  />
                  <NativeSelect label={t('level')} data={levels} value={access} onChange={setAccess} />
                  <Button type="submit">{t('share')}</Button>
                </Group>
                <Detail>{t('levels')}</Detail>
                <datalist id={groupList}>
                  {groups?.map((group) => (
                    <option key={group.id} value={`group:${group.name}`} />
                  ))}
                </datalist>
              </Form>
            </>
          )}
          <Refusal error={refusal} />
          {accounts && !sharing.isPrivate && (
            <AdmittedDepartments drvm={drvm} shares={sharing.shares} onChanged={refresh} />
          )}
        </Stack>
      )}
      {losing && (
        <ConfirmDialog
          title={t('accessOf', { grantee: losing.grantee })}
          what={t('losesWhat')}
          does={t(losing.keepsView ? 'lower' : 'withdraw')}
          act={() =>
            losing.keepsView
              ? share({ drvm, grantee: losing.grantee, access: 'view' })
              : unshare({ drvm, grantee: losing.grantee })
          }
          onClose={() => setLosing(undefined)}
          onDone={refresh}
        />
      )}
    </Dialog>
  );
}

function OwnerForm({
  isPrivate,
  onSubmit,
}: {
  isPrivate: boolean;
  onSubmit: (owner: string | null) => void;
}) {
  const t = useTranslations('sharing');
  const [owner, setOwner] = useInputState('');
  const [isTicked, setTicked] = useInputState(false);
  const opens = isTicked && isPrivate;
  return (
    <Form onSubmit={() => onSubmit(opens ? null : owner.trim())} gap="xs">
      <Group gap="xs" align="flex-end">
        <TextInput
          flex="1 1 200px"
          label={t('newOwner')}
          name="owner"
          value={owner}
          onChange={setOwner}
          disabled={opens}
          required={!opens}
        />
        <Button type="submit" variant="default">
          {t('changeOwner')}
        </Button>
      </Group>
      {isPrivate && <Checkbox label={t('makeOpen')} checked={opens} onChange={setTicked} />}
    </Form>
  );
}
