'use client';
import { IconEye } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useMutation } from 'urql';
import { leaveFor } from '@/graphql/addresses';
import { ViewAsMutation } from '@/graphql/session';
import { ActionButton } from '@/parts/buttons';
import { notifyFailure } from '@/parts/notify';

/** Shows the portal as this department or person has it, until it is ended or a quarter of an hour has passed. */
export function ViewAsButton(eyes: { tenant: string } | { user: string }) {
  const t = useTranslations('viewAs');
  const [{ fetching }, viewAs] = useMutation(ViewAsMutation);
  const name = 'user' in eyes ? eyes.user : eyes.tenant;
  const start = async () => {
    const { error } = await viewAs(eyes);
    if (error) return notifyFailure(t('failed', { name }), error);
    // All that is known on this page was seen with other eyes.
    leaveFor('/');
  };
  return (
    <ActionButton
      icon={IconEye}
      size="xs"
      variant="subtle"
      loading={fetching}
      onClick={start}
      aria-label={t('start', { name })}
    >
      {t('short')}
    </ActionButton>
  );
}
