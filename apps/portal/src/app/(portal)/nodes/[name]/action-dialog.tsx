'use client';
import { Radio, Stack, Text, TextInput } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { type CombinedError, useClient, useQuery } from 'urql';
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
import { Note, Strong } from '@/parts/small';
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
  const client = useClient();
  const [{ operation, error }, setOutcome] = useState<{ operation?: string; error?: CombinedError }>({});
  const [isSending, setSending] = useState(false);
  const { limit, fields } = useDrainLimit();
  const saveJobs = limit.atLimit === 'save' || limit.atLimit === 'end';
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

  const send = () => {
    if (action === 'drain' && (limit.drainWithinSeconds || saveJobs || limit.suspend))
      return client.mutation(MaintainNodesMutation, { nodes: [name], staysDrained: true, ...limit });
    if (action === 'drain') return client.mutation(DrainNodeMutation, { name });
    if (action === 'restore') return client.mutation(RestoreNodeMutation, { name, mode });
    if (action === 'remove') return client.mutation(RetireNodeMutation, { name });
    const [force, open] = [isForced ? typed : null, action === 'on' ? true : null];
    return client.mutation(SwitchNodeMutation, { node: name, power: action, force, open });
  };
  const submit = async () => {
    setOutcome({});
    setSending(true);
    const { data, error } = await send();
    setSending(false);
    setOutcome({ error, operation: Object.values<{ id: string }>(data ?? {})[0]?.id });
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
        {isForced && <Strong>{t('off.notDrained')}</Strong>}
        {isTyped && (
          <TextInput label={t('typeName', { name })} value={typed} onChange={setTyped} data-autofocus />
        )}
        {error && <Trouble error={error} />}
        <DialogButtons
          onClose={onClose}
          color={action === 'off' || action === 'remove' ? 'red' : undefined}
          onClick={submit}
          loading={isSending}
          disabled={isTyped && typed !== name}
        >
          {t(`${action}.do`)}
        </DialogButtons>
      </Stack>
    </Dialog>
  );
}
