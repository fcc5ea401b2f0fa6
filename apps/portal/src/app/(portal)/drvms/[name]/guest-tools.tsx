'use client';
import { type Localizable } from '@drvs/contracts/localizable';
import { Alert, Button, Checkbox, Group, NativeSelect, Stack, Text, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { type ReactNode, useState } from 'react';
import { useMutation } from 'urql';
import type { DrvmDetailQuery } from '@/gen/graphql';
import { BASE_PATH } from '@/graphql/addresses';
import { ConfigureGuestsMutation } from '@/graphql/guests';
import { CaptureImageMutation } from '@/graphql/images';
import { useErrorText } from '@/i18n/use-error-text';
import type { FormValues } from '@/parts/form-values';
import GuestFields, { type GuestValues } from '@/parts/guest-fields';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { mayManageDrvms, useViewer } from '@/session/session';
import { sendBytes } from './files/file-requests';

type Drvm = NonNullable<DrvmDetailQuery['drvm']>;
interface DialogProps {
  drvm: Drvm;
  onClose: () => void;
}

/** The response to the preparation of an export. */
interface DiskCopy {
  isReady: boolean;
  hasFirmware?: boolean;
  disks?: number;
  warnings: string[];
  warningTexts?: Localizable[];
}

const DIALOGS = { settings: SettingsDialog, export: ExportDialog, capture: CaptureDialog };
type Tool = keyof typeof DIALOGS;

/** What can be done with guests whether or not they run. */
export default function GuestTools({ drvm, mayManage }: { drvm: Drvm; mayManage: boolean }): ReactNode {
  const t = useTranslations('guests');
  const [open, setOpen] = useState<Tool>();
  const isOffered = { settings: mayManage, export: true, capture: mayManageDrvms(useViewer().role) };
  const Dialog = open && DIALOGS[open];
  return (
    <Group gap="xs">
      {(Object.keys(DIALOGS) as Tool[])
        .filter((tool) => isOffered[tool])
        .map((tool) => (
          <Button key={tool} variant="default" onClick={() => setOpen(tool)}>
            {t(`${tool}.title`)}
          </Button>
        ))}
      {Dialog && <Dialog drvm={drvm} onClose={() => setOpen(undefined)} />}
    </Group>
  );
}

function GuestField({ drvm }: { drvm: Drvm }): ReactNode {
  const t = useTranslations('guests');
  const names = Array.from({ length: drvm.guests ?? 1 }, (_, nth) => `guest${nth + 1}`);
  return <NativeSelect name="guest" label={t('guest')} data={names} />;
}

function SettingsDialog({ drvm, onClose }: DialogProps): ReactNode {
  const t = useTranslations('guests.settings');
  const [, configure] = useMutation(ConfigureGuestsMutation);
  const [changed, setChanged] = useState<GuestValues>({});
  const { firmware, diskBus, networkCard, osType } = drvm;
  return (
    <FormDialog
      title={t('title')}
      what={drvm.image && t('what')}
      does={t('does')}
      act={() => configure({ drvm: drvm.id, ...changed, userData: changed.userData || undefined })}
      onClose={onClose}
    >
      <GuestFields
        isNew={false}
        hasImage={!!drvm.image}
        values={{
          firmware: firmware!,
          diskBus: diskBus!,
          networkCard: networkCard!,
          osType: osType ?? 'other',
          ...changed,
        }}
        onChange={(change) => setChanged({ ...changed, ...change })}
      />
    </FormDialog>
  );
}

function CaptureDialog({ drvm, onClose }: DialogProps): ReactNode {
  const t = useTranslations('guests.capture');
  const [, capture] = useMutation(CaptureImageMutation);
  return (
    <FormDialog
      title={t('title')}
      what={t('what')}
      does={t('does')}
      act={async ({ text, isChecked }) => {
        const input = {
          name: text('name'),
          from: drvm.id,
          guest: text('guest'),
          asIs: isChecked('asIs'),
          withHomes: isChecked('withHomes'),
        };
        const { data, error } = await capture({ input });
        return { error, operationId: data?.captureImage.id };
      }}
      onClose={onClose}
    >
      <TextInput name="name" label={t('name')} required data-autofocus />
      <GuestField drvm={drvm} />
      <Checkbox name="withHomes" label={t('withHomes')} description={t('withHomesHint')} />
      {drvm.image && <Checkbox name="asIs" label={t('asIs')} description={t('asIsHint')} />}
    </FormDialog>
  );
}

/** `crypto.randomUUID` is missing on a page without TLS. */
const newUuid = (): string =>
  'xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx'.replace(/x/g, () =>
    (crypto.getRandomValues(new Uint8Array(1))[0]! & 15).toString(16),
  );

function ExportDialog({ drvm, onClose }: DialogProps): ReactNode {
  const t = useTranslations('guests.export');
  const translate = useErrorText();
  const [closed] = useState(() => new AbortController());
  const links = (
    address: string,
    { warnings, warningTexts, hasFirmware, disks = 1 }: DiskCopy,
  ): ReactNode => (
    <Stack>
      {(warningTexts ?? warnings).map(translate).map((warning) => (
        <Alert key={warning} color="yellow">
          {warning}
        </Alert>
      ))}
      <Text size="sm">{t('ready')}</Text>
      <Group gap="xs">
        {drvm.firmware === 'uefi' && hasFirmware && (
          <Button component="a" href={`${address}?part=firmware`} download>
            {t('firmware')}
          </Button>
        )}
        {Array.from({ length: disks }, (_, nth) => nth + 1).map((disk) => (
          <Button key={disk} component="a" href={`${address}?part=disk&disk=${disk}`} download>
            {disks === 1 ? t('disk') : t('nthDisk', { disk })}
          </Button>
        ))}
      </Group>
    </Stack>
  );
  return (
    <FormDialog
      title={t('title')}
      what={t('what')}
      does={t('does')}
      act={async ({ text }: FormValues) => {
        const address = `${BASE_PATH}/api/v1/drvms/${drvm.id}/guests/${text('guest')}/exports/${newUuid()}`;
        for (;;) {
          const { error, response } = await sendBytes('PUT', address, new Blob(), {
            signal: closed.signal,
            onProgress() {},
          });
          if (response === undefined) return { error };
          const copy: DiskCopy = JSON.parse(response);
          if (copy.isReady) return { result: links(address, copy) };
        }
      }}
      onClose={() => {
        closed.abort();
        onClose();
      }}
    >
      <GuestField drvm={drvm} />
    </FormDialog>
  );
}
