'use client';
import { parseSources, withSources } from '@drvs/input';
import { Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { SetDrvmNetworkMutation } from '@/graphql/network';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';

const PORT = /^(.+):(\d{1,5}):(\d{1,5})(?:@(.+))?$/;
const OPEN_PORT = /^(\d{1,5})(?:@(.+))?$/;

/** Commas part the ranges of one port. */
const entriesOf = (text: string): string[] =>
  text
    .replace(/,\s*(?![\d.]+\.\d+(\/|,|\s|$))/g, ' ')
    .replace(/,\s+/g, ',')
    .split(/\s+/)
    .filter(Boolean);

export const portsOf = ({ publish }: Gql.NetworkFieldsFragment): string[] =>
  publish.map(({ node, port, to, from }) => withSources(`${node}:${port}:${to}`, from));
export const openPortsOf = ({ open }: Gql.NetworkFieldsFragment): string[] =>
  open.map(({ port, from }) => withSources(port, from));

export function NetworkDialog({
  network,
  onClose,
}: {
  network: Gql.NetworkFieldsFragment;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('network');
  const [, save] = useMutation(SetDrvmNetworkMutation);
  const act = ({ words, text }: FormValues) =>
    save({
      drvm: network.drvmId,
      generation: network.generation,
      network: {
        outbound: words('outbound'),
        publish: entriesOf(text('publish')).map((word) => {
          const [, node = '', port, to, from] = PORT.exec(word) ?? [];
          return { node, port: Number(port), to: Number(to), from: parseSources(from) };
        }),
        address: text('address') || 'none',
        open: entriesOf(text('open')).map((word) => {
          const [, port, from] = OPEN_PORT.exec(word) ?? [];
          return { port: Number(port), from: parseSources(from) };
        }),
      },
    });
  const check = (input: HTMLTextAreaElement, form: RegExp, hint: string): void => {
    const wrong = entriesOf(input.value).find((word) => !form.test(word));
    input.setCustomValidity(wrong === undefined ? '' : `${wrong}: ${hint}`);
  };
  return (
    <FormDialog title={`${t('title')}: ${network.drvm}`} act={act} onClose={onClose}>
      <Textarea
        name="outbound"
        label={t('outbound')}
        description={t('outboundHint')}
        rows={3}
        defaultValue={network.outbound.join('\n')}
        data-autofocus
      />
      <Textarea
        name="publish"
        label={t('ports')}
        description={t('portsHint')}
        rows={3}
        defaultValue={portsOf(network).join('\n')}
        onChange={(event) => check(event.currentTarget, PORT, t('portsHint'))}
      />
      <TextInput
        name="address"
        label={t('address')}
        description={t('addressHint')}
        defaultValue={network.address ?? ''}
      />
      <Textarea
        name="open"
        label={t('open')}
        description={t('openHint')}
        rows={2}
        defaultValue={openPortsOf(network).join('\n')}
        onChange={(event) => check(event.currentTarget, OPEN_PORT, t('openHint'))}
      />
    </FormDialog>
  );
}
