'use client';
import { Button } from '@mantine/core';
import {
  IconAdjustmentsHorizontal,
  IconArrowsMaximize,
  IconChevronDown,
  IconPlayerPause,
  IconPlayerPlay,
  IconPlayerStop,
  IconShare,
  IconTrash,
} from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { DeleteDrvmMutation, StartDrvmMutation, SuspendDrvmMutation } from '@/graphql/drvm';
import { HomeQuery } from '@/graphql/home';
import { Menu, MenuItem } from '@/parts/menu';
import { notifyFailure } from '@/parts/notify';
import { useDvosKind } from '@/parts/use-dvos-kinds';
import { usePolledQuery } from '@/parts/use-polled-query';

const DeleteDialog = dynamic(() => import('./delete-dialog'), { ssr: false });
const ResizeDialog = dynamic(() => import('./resize-dialog'), { ssr: false });
const PartialResumeDialog = dynamic(() => import('./partial-resume-dialog'), { ssr: false });
const SettingsDialog = dynamic(() => import('./settings-dialog'), { ssr: false });
const StopDialog = dynamic(() => import('./stop-dialog'), { ssr: false });
const SharingDialog = dynamic(() => import('./sharing-dialog'), { ssr: false });

/** The menu in a DRVM's header, with its dialogs. */
export default function DrvmActions({
  drvm,
  access,
  onOperation: setOperation,
}: {
  drvm: NonNullable<Gql.DrvmDetailQuery['drvm']>;
  access: string;
  onOperation: (id: string | null) => void;
}): ReactNode {
  const t = useTranslations('drvm');
  const tSharing = useTranslations('sharing');
  const kind = useDvosKind(drvm.dvos);
  // An owner deletes only where members create their own DRVMs, and a course keeps its own.
  const home = usePolledQuery({ query: HomeQuery, pause: access !== 'owner' }).data?.home;
  const mayDelete =
    access === 'admin' ||
    (access === 'owner' &&
      !!home?.personalQuota &&
      !home.drvms.some((each) => each.id === drvm.id && each.course));
  const [asked, setAsked] = useState<'delete' | 'stop' | 'share' | 'resize' | 'resumePart' | 'settings'>();
  const close = (): void => setAsked(undefined);
  const [, start] = useMutation(StartDrvmMutation);
  const [, suspend] = useMutation(SuspendDrvmMutation);
  const [, remove] = useMutation(DeleteDrvmMutation);

  const begun = async (
    request: Promise<{ error?: CombinedError; data?: Record<string, { id: string }> }>,
    failed: string,
  ) => {
    const { error, data: response } = await request;
    if (error) notifyFailure(failed, error);
    else setOperation(Object.values(response ?? {})[0]?.id ?? null);
  };
  const { id } = drvm;
  const startDrvm = () => begun(start({ id }), t('startFailed'));
  const suspendDrvm = () => begun(suspend({ id }), t('suspendFailed'));
  const deleteDrvm = () => {
    close();
    return begun(remove({ id }), t('deleteFailed'));
  };

  return (
    <>
      <Menu
        label={t('actions')}
        target={(props) => (
          <Button variant="default" rightSection={<IconChevronDown size={16} aria-hidden />} {...props}>
            {t('actions')}
          </Button>
        )}
      >
        {drvm.state !== 'running' && drvm.state !== 'creating' && (
          <MenuItem icon={IconPlayerPlay} onClick={startDrvm}>
            {t(drvm.suspended ? 'resume' : 'start')}
          </MenuItem>
        )}
        {kind && drvm.suspended && (
          <MenuItem icon={IconPlayerPlay} onClick={() => setAsked('resumePart')}>
            {t(kind.pooledFiles ? 'withoutTasks.title' : 'withoutPrograms.title')}…
          </MenuItem>
        )}
        {kind?.suspension && (drvm.state === 'running' || drvm.state === 'degraded') && (
          <MenuItem icon={IconPlayerPause} onClick={suspendDrvm}>
            {t('suspend')}
          </MenuItem>
        )}
        {(drvm.state !== 'stopped' || drvm.suspended) && (
          <MenuItem icon={IconPlayerStop} onClick={() => setAsked('stop')}>
            {t(drvm.suspended ? 'discard' : 'stop')}
          </MenuItem>
        )}
        <MenuItem icon={IconShare} onClick={() => setAsked('share')}>
          {tSharing('menu')}
        </MenuItem>
        {access === 'admin' && (
          <>
            <MenuItem icon={IconArrowsMaximize} onClick={() => setAsked('resize')}>
              {t('resize')}
            </MenuItem>
            <MenuItem icon={IconAdjustmentsHorizontal} onClick={() => setAsked('settings')}>
              {t('settings')}
            </MenuItem>
          </>
        )}
        {mayDelete && (
          <>
            <hr />
            <MenuItem isDanger icon={IconTrash} onClick={() => setAsked('delete')}>
              {t('delete')}
            </MenuItem>
          </>
        )}
      </Menu>
      {asked === 'resumePart' && (
        <PartialResumeDialog
          id={id}
          isPerTask={kind?.pooledFiles === true}
          onStarted={setOperation}
          onClose={close}
        />
      )}
      {asked === 'stop' && <StopDialog drvm={drvm} onStarted={setOperation} onClose={close} />}
      {asked === 'share' && <SharingDialog drvm={drvm} onClose={close} />}
      {asked === 'settings' && <SettingsDialog drvm={drvm.id} name={drvm.name} onClose={close} />}
      {asked === 'resize' && <ResizeDialog drvm={drvm} onClose={close} />}
      {asked === 'delete' && <DeleteDialog name={drvm.name} onClose={close} onConfirm={deleteDrvm} />}
    </>
  );
}
