'use client';
import { Radio, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useMutation, useQuery } from 'urql';
import {
  DrainNodeMutation,
  NodePortsQuery,
  RestoreNodeMutation,
  RetireNodeMutation,
  SwitchNodeMutation,
} from '@/graphql/node';
import { MaintainNodesMutation } from '@/graphql/plans';
import { Dialog } from '@/parts/dialog';
import { useDrainLimit } from '@/parts/drain-limit';
import { DrainPreview } from '@/parts/drain-preview';
import { DialogButtons } from '@/parts/form';
import { Outages } from '@/parts/outages';
import { Note } from '@/parts/small';
import { Trouble } from '@/parts/trouble';

export type Action = 'drain' | 'restore' | 'off' | 'on' | 'remove';
const RESTORE_MODES = ['return', 'stay', 'rebalance'] as const;

/** Asks for confirmation, explains the effect, and shows the progress. */
export default function ActionDialog({
  action,
  name,
  needsForce,
  onClose,
}: {
  action: Action;
  name: string;
  needsForce: boolean;
  onClose: () => void;
}) {
  const t = useTranslations('nodeActions');
  const [mode, setMode] = useState<string>('return');
  const [typed, setTyped] = useInputState('');
  // As it was when it was asked: the node changes while it is carried out.
  const [isForced] = useState(needsForce);
  const isTyped = isForced || action === 'remove';
  const [operation, setOperation] = useState<string | null>(null);
  const [error, setError] = useState<CombinedError | null>(null);
  const [draining, drain] = useMutation(DrainNodeMutation);
  const [maintaining, maintain] = useMutation(MaintainNodesMutation);
  const { limit, fields } = useDrainLimit();
  const saveJobs = limit.atLimit === 'save';
  const [restoring, restore] = useMutation(RestoreNodeMutation);
  const [retiring, retire] = useMutation(RetireNodeMutation);
  const [switching, switchPower] = useMutation(SwitchNodeMutation);
  const [published] = useQuery({
    query: NodePortsQuery,
    variables: { name },
    pause: action !== 'remove',
    requestPolicy: 'network-only',
  });
  const outages = (published.data?.node?.ports ?? []).map(({ port, drvm }) => ({
    kind: 'port.deleted',
    drvm,
    node: name,
    name: String(port),
  }));

  const submit = async () => {
    setError(null);
    if (action === 'drain' && (limit.drainWithinSeconds || saveJobs || limit.suspend)) {
      const response = await maintain({ nodes: [name], staysDrained: true, ...limit });
      if (response.error) setError(response.error);
      else setOperation(response.data?.maintainNodes.id ?? null);
    } else if (action === 'drain') {
      const response = await drain({ name });
      if (response.error) setError(response.error);
      else setOperation(response.data?.drainNode.id ?? null);
    } else if (action === 'restore') {
      const response = await restore({ name, mode });
      if (response.error) setError(response.error);
      else setOperation(response.data?.restoreNodeTo.id ?? null);
    } else if (action === 'remove') {
      const response = await retire({ name });
      if (response.error) setError(response.error);
      else setOperation(response.data?.retireNode.id ?? null);
    } else {
      const response = await switchPower({
        node: name,
        power: action,
        force: isForced ? typed : null,
        open: action === 'on' ? true : null,
      });
      if (response.error) setError(response.error);
      else setOperation(response.data?.switchNodePower.id ?? null);
    }
  };

  return (
    <Dialog
      title={t(`${action}.title`, { name })}
      onClose={onClose}
      size={action === 'drain' ? 'xl' : 'lg'}
      operation={operation}
      afterwards={<Note>{t('goesOn')}</Note>}
    >
      <Stack>
        <Text size="sm">{t(`${action}.what`, { name })}</Text>
        <Outages of={outages} />
        {action === 'drain' && <DrainPreview node={name} saveJobs={saveJobs} suspend={limit.suspend} />}
        {action === 'drain' && fields}
        {action === 'restore' && (
          <Radio.Group value={mode} onChange={setMode} label={t('restore.mode')}>
            <Stack gap="xs" mt="xs">
              {RESTORE_MODES.map((each) => (
                <Radio
                  key={each}
                  value={each}
                  label={t(`restore.modes.${each}`)}
                  description={t(`restore.about.${each}`)}
                />
              ))}
            </Stack>
          </Radio.Group>
        )}
        {isForced && (
          <Text size="sm" fw={600}>
            {t('off.notDrained')}
          </Text>
        )}
        {isTyped && (
          <TextInput label={t('typeName', { name })} value={typed} onChange={setTyped} data-autofocus />
        )}
        {error && <Trouble error={error} />}
        <DialogButtons
          onClose={onClose}
          color={action === 'off' || action === 'remove' ? 'red' : undefined}
          onClick={submit}
          loading={[draining, maintaining, restoring, retiring, switching].some(({ fetching }) => fetching)}
          disabled={isTyped && typed !== name}
        >
          {t(`${action}.do`)}
        </DialogButtons>
      </Stack>
    </Dialog>
  );
}
