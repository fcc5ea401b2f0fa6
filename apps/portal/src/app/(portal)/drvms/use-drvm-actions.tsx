import { Button } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useDvosKinds } from '@/parts/use-dvos-kinds';
import type { DrvmAction } from './drvm-bulk-dialog';

const DrvmBulkDialog = dynamic(() => import('./drvm-bulk-dialog'), { ssr: false });

interface Drvm {
  id: string;
  name: string;
  state: string;
  dvos?: string;
}

const APPLIES: Record<DrvmAction, (drvm: Drvm) => boolean> = {
  start: ({ state }) => state === 'stopped' || state === 'failed',
  stop: ({ state }) => state !== 'stopped',
  suspend: ({ state }) => state === 'running' || state === 'degraded',
  delete: () => true,
};

/** Start, stop, suspend and delete for selected DRVMs. The dialog is rendered apart from the buttons, as it outlives the selection. */
export function useDrvmActions(
  selected: readonly Drvm[],
  onDone: (failed: { id: string }[]) => void,
  { mayDelete = true } = {},
) {
  const t = useTranslations('drvms.bulk');
  const [asked, setAsked] = useState<{ action: DrvmAction; drvms: Drvm[] } | null>(null);
  const kinds = useDvosKinds();
  const canSuspend = ({ dvos }: Drvm): boolean =>
    kinds.find(({ name }) => name === dvos)?.suspension !== false;
  const offered = (Object.keys(APPLIES) as DrvmAction[]).filter((action) => mayDelete || action !== 'delete');
  const buttons = offered.map((action) => {
    const drvms = selected.filter(
      (drvm) => APPLIES[action](drvm) && (action !== 'suspend' || canSuspend(drvm)),
    );
    return (
      <Button
        key={action}
        size="xs"
        variant="default"
        disabled={drvms.length === 0}
        onClick={() => setAsked({ action, drvms })}
      >
        {t(`${action}.does`)}
      </Button>
    );
  });
  const close = (failed: { id: string }[] | null) => {
    setAsked(null);
    if (failed) onDone(failed);
  };
  return { buttons, dialog: asked && <DrvmBulkDialog {...asked} onClose={close} /> };
}
