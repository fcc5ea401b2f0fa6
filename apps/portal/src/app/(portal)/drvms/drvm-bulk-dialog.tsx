'use client';
import { useTranslations } from 'next-intl';
import { useClient } from 'urql';
import { DeleteDrvmMutation, StartDrvmMutation, StopDrvmMutation, SuspendDrvmMutation } from '@/graphql/drvm';
import { BulkDialog } from '@/parts/lists/bulk-dialog';

const MUTATIONS = {
  start: StartDrvmMutation,
  stop: StopDrvmMutation,
  suspend: SuspendDrvmMutation,
  delete: DeleteDrvmMutation,
};
export type DrvmAction = keyof typeof MUTATIONS;

export default function DrvmBulkDialog({
  action,
  drvms,
  onClose,
}: {
  action: DrvmAction;
  drvms: readonly { id: string; name: string }[];
  onClose: (failed: { id: string }[] | null) => void;
}) {
  const t = useTranslations(`drvms.bulk.${action}`);
  const client = useClient();
  const begin = async ({ id }: { id: string }) => {
    const { data, error } = await client.mutation<Record<string, { id: string }>>(MUTATIONS[action], { id });
    return { error, operation: data?.[`${action}Drvm`]?.id };
  };
  return (
    <BulkDialog
      items={drvms}
      title={(count) => t('title', { count })}
      what={t('what')}
      does={t('does')}
      isIrreversible={action === 'delete'}
      begin={begin}
      onClose={onClose}
    />
  );
}
