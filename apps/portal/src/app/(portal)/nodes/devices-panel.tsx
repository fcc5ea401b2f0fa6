'use client';
import { NativeSelect, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import {
  AttachDeviceMutation,
  DetachDeviceMutation,
  DevicesQuery,
  DeviceTargetsQuery,
  MoveDeviceMutation,
  SetDeviceMutation,
} from '@/graphql/devices';
import { useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { DrvmLink, NodeLink } from '@/parts/links';
import { PAGE_ROWS } from '@/parts/lists/use-list';
import { MenuItem } from '@/parts/menu';
import { Pages } from '@/parts/pages';
import { MenuCell } from '@/parts/row-menu';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';

type Device = Gql.DevicesQuery['devices'][number];
type Action = 'attach' | 'detach' | 'move' | 'reserve' | 'release';

const REFRESH_MS = 10_000;

/** The devices of a node, of a DRVM, or of the whole cluster. */
export default function DevicesPanel(variables: { node?: string; drvm?: string }): ReactNode {
  const t = useTranslations('nodes.devices');
  const tNode = useTranslations('node');
  const tConfirm = useTranslations('confirm');
  const { bytes } = useAmounts();
  const { role } = useViewer();
  const { data, error, refresh } = usePolledQuery({ query: DevicesQuery, variables }, REFRESH_MS);
  const [asked, setAsked] = useState<{ action: Action; device: Device }>();
  const [after, setAfter] = useState(0);
  const devices = data?.devices ?? [];
  const shown = devices.slice(after, after + PAGE_ROWS);
  const actionsOf = ({ drvmId, type, reserved }: Device): Action[] => {
    if (drvmId) return type === 'block' ? ['detach', 'move'] : ['detach'];
    if (role !== 'supra-admin') return reserved > 0 ? [] : ['attach'];
    return reserved > 0 ? ['release'] : ['attach', 'reserve'];
  };
  return (
    <Section title={tNode('devices')}>
      {!data ? (
        <Awaited error={error} onRetry={refresh} height={60} />
      ) : devices.length === 0 ? (
        <Note>{t(variables.drvm ? 'noneAttached' : 'none')}</Note>
      ) : (
        <Table
          heads={[
            tNode('name'),
            t('node'),
            tNode('kind'),
            tNode('size'),
            tNode('state'),
            mayManageDrvms(role) ? tConfirm('actions') : null,
          ]}
        >
          {shown.map((device) => (
            <tr key={device.id}>
              <th scope="row">
                {device.name}
                <Note>{device.key}</Note>
              </th>
              <td>
                <NodeLink name={device.node} />
              </td>
              <td>{device.type}</td>
              <td className="numeric">{device.sizeBytes ? bytes(device.sizeBytes) : '–'}</td>
              <td>
                {device.drvm && device.drvmId ? (
                  <DrvmLink name={device.drvm} id={device.drvmId} />
                ) : (
                  t(device.reserved > 0 ? 'outOfService' : 'free')
                )}
                {!device.present && ` · ${t('missing')}`}
              </td>
              {mayManageDrvms(role) && (
                <MenuCell label={tConfirm('actionsOf', { name: `${device.node}/${device.key}` })}>
                  {actionsOf(device).map((action) => (
                    <MenuItem key={action} onClick={() => setAsked({ action, device })}>
                      {t(`${action}.does`)}
                    </MenuItem>
                  ))}
                </MenuCell>
              )}
            </tr>
          ))}
        </Table>
      )}
      {devices.length > PAGE_ROWS && (
        <Pages
          after={after}
          before={after}
          shown={shown.length}
          found={devices.length}
          size={PAGE_ROWS}
          onAfter={setAfter}
        />
      )}
      {asked && (
        <DeviceDialog
          {...asked}
          onClose={() => {
            setAsked(undefined);
            refresh();
          }}
        />
      )}
    </Section>
  );
}

function DeviceDialog({
  action,
  device,
  onClose,
}: {
  action: Action;
  device: Device;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('nodes.devices');
  const { bytes } = useAmounts();
  const slices = usePolledQuery({
    query: DeviceTargetsQuery,
    variables: { name: device.node },
    pause: action !== 'attach',
  }).data?.node?.slices;
  const others = usePolledQuery({ query: DevicesQuery, variables: {}, pause: action !== 'move' }).data
    ?.devices;
  const [, attach] = useMutation(AttachDeviceMutation);
  const [, detach] = useMutation(DetachDeviceMutation);
  const [moved, move] = useMutation(MoveDeviceMutation);
  const [, set] = useMutation(SetDeviceMutation);
  const held = { device: device.id, drvm: device.drvmId ?? '' };
  const act = async ({ text }: FormValues): Promise<{ error?: CombinedError }> => {
    if (action === 'attach') return attach({ device: device.id, drvm: text('drvm') });
    if (action === 'detach') return detach(held);
    if (action !== 'move')
      return set({ device: device.id, reserved: action === 'reserve' ? device.total : 0 });
    // Each request copies a part.
    for (;;) {
      const response = await move({ ...held, to: text('to') });
      if (!response.data || response.data.moveDevice.isDone) return response;
    }
  };
  const progress = moved.data?.moveDevice;
  return (
    <FormDialog
      title={`${t(`${action}.does`)}: ${device.name}`}
      what={t(`${action}.what`, { node: device.node })}
      does={t(`${action}.does`)}
      act={act}
      onClose={onClose}
    >
      {action === 'attach' && (
        <NativeSelect
          name="drvm"
          label="DRVM"
          data={slices?.map(({ drvm, drvmId, tenant }) => ({ value: drvmId, label: `${drvm} (${tenant})` }))}
          required
        />
      )}
      {action === 'move' && (
        <NativeSelect
          name="to"
          label={t('target')}
          required
          data={others
            ?.filter((each) => each.type === device.type && !each.drvmId && each.reserved === 0)
            .map(({ id, node, key }) => ({ value: id, label: `${node}/${key}` }))}
        />
      )}
      {progress && (
        <Text size="sm" role="status">
          {bytes(progress.copiedBytes)} / {bytes(progress.sizeBytes)}
        </Text>
      )}
    </FormDialog>
  );
}
