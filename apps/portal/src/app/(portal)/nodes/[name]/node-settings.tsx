'use client';
import { Group, Text, Textarea, TextInput } from '@mantine/core';
import { useRouter } from 'next/navigation';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import type { CombinedError } from 'urql';
import { useMutation, useQuery } from 'urql';
import type * as Gql from '@/gen/graphql';
import {
  CordonNodeMutation,
  NodeSettingsQuery,
  RemoveLostNodeMutation,
  SetNodeInventoryMutation,
  SetNodeLabelsMutation,
  SetNodeTaintsMutation,
  SetNodeTraitsMutation,
  TestNodePowerMutation,
  UncordonNodeMutation,
} from '@/graphql/node-settings';
import { useErrorText } from '@/i18n/use-error-text';
import { Dialog } from '@/parts/dialog';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { StateBadge } from '@/parts/state-badge';
import { Trouble } from '@/parts/trouble';
import { editsOf } from '@/parts/use-edits';
import { PowerDialog } from './power-dialog';

export type NodeSetting =
  'cordon' | 'uncordon' | 'labels' | 'taints' | 'traits' | 'inventory' | 'power' | 'testPower' | 'lost';

interface Props {
  node: string;
  settings: Gql.NodeSettingsQuery;
  onClose: () => void;
}

/** The dialog for one setting of a node, filled with its current value. */
export default function NodeSettingDialog({
  setting,
  node,
  onClose,
}: {
  setting: NodeSetting;
  node: string;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('nodeSettings');
  const [{ data, error, fetching }] = useQuery({
    query: NodeSettingsQuery,
    variables: { node },
    requestPolicy: 'network-only',
  });
  const [settings, setSettings] = useState<Gql.NodeSettingsQuery>();
  if (data && !fetching && !settings) setSettings(data);
  if (!settings)
    return (
      error && (
        <Dialog title={t(`${setting}.does`)} onClose={onClose}>
          <Trouble error={error} />
        </Dialog>
      )
    );
  const props = { node, settings, onClose };
  if (setting === 'power') return <PowerDialog {...props} />;
  if (setting === 'inventory') return <InventoryDialog {...props} />;
  if (setting === 'labels' || setting === 'taints' || setting === 'traits')
    return <ListDialog setting={setting} {...props} />;
  return <CommandDialog setting={setting} {...props} />;
}

function ListDialog({
  setting,
  node,
  settings,
  onClose,
}: Props & { setting: 'labels' | 'taints' | 'traits' }): ReactNode {
  const t = useTranslations('nodeSettings');
  const [, setLabels] = useMutation(SetNodeLabelsMutation);
  const [, setTaints] = useMutation(SetNodeTaintsMutation);
  const [, setTraits] = useMutation(SetNodeTraitsMutation);
  const labels = settings.node?.labels ?? [];
  const before = {
    labels: labels.map(({ key, value }) => `${key}=${value}`),
    taints: settings.nodeRules.taints,
    traits: settings.nodeRules.set,
  }[setting];
  const act = ({ lines }: FormValues): Promise<{ error?: CombinedError }> => {
    const add = lines('add').filter((each) => !before.includes(each));
    const remove = before.filter((each) => !lines('add').includes(each));
    if (setting !== 'labels') return (setting === 'taints' ? setTaints : setTraits)({ node, add, remove });
    const parts = (label: string): string[] => label.split(/=(.*)/).map((part) => part.trim());
    const changes = new Map<string, string | null>(remove.map((label) => [parts(label)[0] ?? '', null]));
    for (const [key = '', value = ''] of add.map(parts)) changes.set(key, value);
    return setLabels({ node, labels: [...changes].map(([key, value]) => ({ key, value })) });
  };
  return (
    <FormDialog title={`${t(`${setting}.does`)}: ${node}`} act={act} onClose={onClose}>
      <Textarea
        name="add"
        label={t(`${setting}.does`)}
        description={t(`${setting}.what`)}
        rows={6}
        defaultValue={before.join('\n')}
        data-autofocus
      />
    </FormDialog>
  );
}

function InventoryDialog({ node, settings, onClose }: Props): ReactNode {
  const t = useTranslations('nodeSettings.inventory');
  const [, save] = useMutation(SetNodeInventoryMutation);
  const { classes } = settings.nodeInventory;
  const act = ({ number }: FormValues) =>
    save({
      node,
      classes: classes.map((each) => ({
        class: each.class,
        ...editsOf(each, {
          reserved: number(`${each.class}.reserved`),
          ratio: number(`${each.class}.ratio`),
        }),
      })),
    });
  return (
    <FormDialog title={`${t('does')}: ${node}`} what={t('what')} act={act} onClose={onClose}>
      {classes.map(({ class: name, total, reserved, ratio }) => (
        <Group key={name} grow align="flex-end" role="group" aria-label={t(`classes.${name}`, { total })}>
          <Text size="sm" pb={8}>
            {t(`classes.${name}`, { total })}
          </Text>
          <TextInput
            name={`${name}.reserved`}
            label={t('reserved')}
            type="number"
            min={0}
            defaultValue={reserved}
            required
          />
          <TextInput
            name={`${name}.ratio`}
            label={t('ratio')}
            type="number"
            min={0}
            step="any"
            defaultValue={ratio}
            required
          />
        </Group>
      ))}
    </FormDialog>
  );
}

function CommandDialog({
  setting,
  node,
  onClose,
}: Props & { setting: 'cordon' | 'uncordon' | 'testPower' | 'lost' }): ReactNode {
  const t = useTranslations('nodeSettings');
  const tActions = useTranslations('nodeActions');
  const router = useRouter();
  const [, cordon] = useMutation(CordonNodeMutation);
  const [, uncordon] = useMutation(UncordonNodeMutation);
  const [, test] = useMutation(TestNodePowerMutation);
  const [, remove] = useMutation(RemoveLostNodeMutation);
  const translate = useErrorText();
  const acts = {
    cordon: ({ text }: FormValues) => cordon({ node, reason: text('reason').trim() || null }),
    uncordon: () => uncordon({ node }),
    testPower: async () => {
      const { data, error } = await test({ node });
      const reading = data?.testNodePower;
      return {
        error,
        result: reading && (
          <Group role="status">
            <StateBadge state={reading.power} />
            <Text size="sm">
              {translate(reading.detailText ?? reading.detail)} ({reading.milliseconds} ms)
            </Text>
          </Group>
        ),
      };
    },
    lost: async ({ text }: FormValues) => {
      const response = await remove({ node, confirm: text('confirm') });
      if (response.data) router.push('/nodes');
      return response;
    },
  };
  return (
    <FormDialog
      title={`${t(`${setting}.does`)}: ${node}`}
      what={t(`${setting}.what`)}
      does={t(`${setting}.does`)}
      act={acts[setting]}
      onClose={onClose}
    >
      {setting === 'cordon' && (
        <TextInput
          name="reason"
          label={t('cordon.reason')}
          description={t('cordon.reasonHint')}
          data-autofocus
        />
      )}
      {setting === 'lost' && (
        <TextInput name="confirm" label={tActions('typeName', { name: node })} required data-autofocus />
      )}
    </FormDialog>
  );
}
