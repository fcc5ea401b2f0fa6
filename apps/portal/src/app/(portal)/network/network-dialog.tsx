'use client';
import { Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { SetDrvmNetworkMutation } from '@/graphql/network';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';

const PORT = /^(.+):(\d{1,5}):(\d{1,5})$/;

export const portsOf = ({ publish }: Gql.NetworkFieldsFragment): string[] =>
  publish.map(({ node, port, to }) => `${node}:${port}:${to}`);

export function NetworkDialog({
  network,
  onClose,
}: {
  network: Gql.NetworkFieldsFragment;
  onClose: () => void;
}): ReactNode {
  const t = useTranslations('network');
  const tConfirm = useTranslations('confirm');
  const [, save] = useMutation(SetDrvmNetworkMutation);
  const act = ({ words }: FormValues) =>
    save({
      drvm: network.drvmId,
      generation: network.generation,
      network: {
        outbound: words('outbound'),
        publish: words('publish').map((word) => {
          const [, node = '', port, to] = PORT.exec(word) ?? [];
          return { node, port: Number(port), to: Number(to) };
        }),
      },
    });
  const check = (input: HTMLTextAreaElement): void => {
    const wrong = input.value.split(/[\s,]+/).find((word) => word !== '' && !PORT.test(word));
    input.setCustomValidity(wrong === undefined ? '' : `${wrong}: ${t('portsHint')}`);
  };
  return (
    <FormDialog title={`${t('title')}: ${network.drvm}`} does={tConfirm('save')} act={act} onClose={onClose}>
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
        onChange={(event) => check(event.currentTarget)}
      />
    </FormDialog>
  );
}
