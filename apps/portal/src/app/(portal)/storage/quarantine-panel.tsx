'use client';
import { Checkbox, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { useState } from 'react';
import { useMutation } from 'urql';
import type * as Gql from '@/gen/graphql';
import { AdoptQuarantinedMutation, PurgeQuarantinedMutation, QuarantineQuery } from '@/graphql/storage';
import { useErrorText } from '@/i18n/use-error-text';
import { Awaited } from '@/parts/awaited';
import type { FormValues } from '@/parts/form-values';
import { FormDialog } from '@/parts/lazy-form-dialog';
import { MenuItem } from '@/parts/menu';
import { notifyWarning } from '@/parts/notify';
import { MenuCell } from '@/parts/row-menu';
import { Section } from '@/parts/section';
import { Note } from '@/parts/small';
import { Table } from '@/parts/table';
import { useMoment } from '@/parts/use-moment';
import { usePolledQuery } from '@/parts/use-polled-query';

type Copy = Gql.QuarantineQuery['quarantine'][number];

const REFRESH_MS = 15_000;
const nameOf = ({ name, drvmId }: Copy): string => name ?? drvmId;

export function QuarantinePanel(): ReactNode {
  const t = useTranslations('storage.quarantine');
  const tConfirm = useTranslations('confirm');
  const tActions = useTranslations('nodeActions');
  const tNew = useTranslations('newDrvm');
  const moment = useMoment();
  const translate = useErrorText();
  const { data, error, refresh } = usePolledQuery({ query: QuarantineQuery }, REFRESH_MS);
  const [asked, setAsked] = useState<{ action: 'adopt' | 'purge'; copy: Copy }>();
  const [, adopt] = useMutation(AdoptQuarantinedMutation);
  const [, purge] = useMutation(PurgeQuarantinedMutation);
  const close = (): void => {
    setAsked(undefined);
    refresh();
  };
  const adoptCopy = async ({ text, isChecked }: FormValues) => {
    const response = await adopt({
      drvm: asked?.copy.drvmId ?? '',
      name: text('name') || null,
      tenant: text('tenant') || null,
      partial: isChecked('partial'),
    });
    const { warnings, warningTexts } = response.data?.adoptQuarantined ?? {};
    for (const warning of warningTexts ?? warnings ?? []) notifyWarning(translate(warning));
    return response;
  };
  return (
    <Section title={t('title')}>
      {!data ? (
        <Awaited error={error} onRetry={refresh} height={40} />
      ) : data.quarantine.length === 0 ? (
        <Note>{t('none')}</Note>
      ) : (
        <Table heads={['DRVM', t('node'), t('reason'), t('since'), tConfirm('actions')]}>
          {data.quarantine.map((copy) => (
            <tr key={`${copy.drvmId}/${copy.node}`}>
              <th scope="row">
                {nameOf(copy)}
                <Note>{copy.tenant}</Note>
              </th>
              <td>
                {copy.node}
                <Note>{t('role', { role: copy.role })}</Note>
              </td>
              <td>{t(`reasons.${copy.reason}`)}</td>
              <td>{moment(copy.since)}</td>
              <MenuCell label={tConfirm('actionsOf', { name: `${nameOf(copy)} (${copy.node})` })}>
                <MenuItem onClick={() => setAsked({ action: 'adopt', copy })}>{t('adopt')}</MenuItem>
                <MenuItem isDanger onClick={() => setAsked({ action: 'purge', copy })}>
                  {t('purge')}
                </MenuItem>
              </MenuCell>
            </tr>
          ))}
        </Table>
      )}
      {asked?.action === 'adopt' && (
        <FormDialog
          title={`${t('adopt')}: ${nameOf(asked.copy)}`}
          what={t('adoptWhat')}
          does={t('adopt')}
          act={adoptCopy}
          onClose={close}
        >
          <TextInput name="name" label={tNew('name')} placeholder={asked.copy.name ?? ''} />
          <TextInput name="tenant" label={tNew('department')} placeholder={asked.copy.tenant ?? ''} />
          <Checkbox name="partial" label={t('partial')} />
        </FormDialog>
      )}
      {asked?.action === 'purge' && (
        <FormDialog
          title={`${t('purge')}: ${nameOf(asked.copy)}`}
          what={t('purgeWhat', { node: asked.copy.node })}
          does={t('purge')}
          act={() => purge({ drvm: asked.copy.drvmId, node: asked.copy.node })}
          onClose={close}
        >
          <TextInput
            label={tActions('typeName', { name: nameOf(asked.copy) })}
            pattern={nameOf(asked.copy).replaceAll('-', '\\x2d')}
            required
          />
        </FormDialog>
      )}
    </Section>
  );
}
