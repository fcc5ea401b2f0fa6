'use client';
import { Button, Group, Stack } from '@mantine/core';
import { IconFileImport, IconPencil, IconPlus, IconTrash } from '@tabler/icons-react';
import dynamic from 'next/dynamic';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { DeleteTemplateMutation, TemplatesQuery } from '@/graphql/templates';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Awaited } from '@/parts/awaited';
import { ActionButton } from '@/parts/buttons';
import { Empty } from '@/parts/empty';
import { ConfirmDialog } from '@/parts/lazy-confirm';
import { ListTable } from '@/parts/list-table';
import { MenuItem } from '@/parts/menu';
import { RowMenu } from '@/parts/row-menu';
import { ScreenHead } from '@/parts/screen-head';
import { Detail } from '@/parts/small';
import { Tag } from '@/parts/tag';
import { usePolledQuery } from '@/parts/use-polled-query';
import { mayManageDrvms, useViewer } from '@/session/session';
import type { Template } from './template-dialog';
import type { TemplateBody } from './template-draft';

const TemplateDialog = dynamic(() => import('./template-dialog'), { ssr: false });
const FromTemplateDialog = dynamic(() => import('./from-template-dialog'), { ssr: false });
const ImportDrvmsDialog = dynamic(() => import('./import-drvms-dialog'), { ssr: false });

type Asked =
  { about: 'edit'; template: Template | null } | { about: 'use' | 'import' | 'delete'; template: Template };

export function TemplatesScreen() {
  const t = useTranslations('templates');
  const tDepartments = useTranslations('departments');
  const format = useFormatter();
  const { amount, duration } = useAmounts();
  const viewer = useViewer();
  const { data, error, refresh } = usePolledQuery({ query: TemplatesQuery });
  const [asked, setAsked] = useState<Asked | null>(null);
  const [, remove] = useMutation(DeleteTemplateMutation);

  if (!data) return <Awaited error={error} onRetry={refresh} height={240} />;
  const mayManage = mayManageDrvms(viewer.role);
  const close = () => setAsked(null);
  const done = () => {
    close();
    refresh();
  };
  return (
    <Stack gap="lg">
      <ScreenHead title={t('title')} what={t('what')}>
        {mayManage && (
          <ActionButton
            icon={IconPlus}
            iconSize={18}
            onClick={() => setAsked({ about: 'edit', template: null })}
          >
            {t('create')}
          </ActionButton>
        )}
      </ScreenHead>
      {data.templates.length === 0 ? (
        <Empty title={t('none')} hint={t('noneHint')} />
      ) : (
        <ListTable
          label={t('title')}
          heads={[
            tDepartments('name'),
            tDepartments('department'),
            t('resources'),
            t('lease'),
            mayManage ? tDepartments('actions') : null,
          ]}
        >
          {data.templates.map((template) => {
            const { lease, dvos, onDemand, ...body }: TemplateBody = JSON.parse(template.body);
            const amounts = METRICS.flatMap((metric) =>
              body[metric] === undefined ? [] : amount(metric, body[metric]),
            );
            const isOwn = viewer.role === 'supra-admin' || template.tenant !== null;
            return (
              <tr key={template.id}>
                <th scope="row">
                  {template.name}
                  <Detail fw={400} maw={280} style={{ overflowWrap: 'anywhere' }}>
                    {template.description}
                  </Detail>
                </th>
                <td>{template.tenant ?? t('allDepartments')}</td>
                <td>
                  {[...amounts, ...(dvos ? [dvos] : [])].join(' · ')}{' '}
                  {onDemand && <Tag color="blue">{t('onDemand')}</Tag>}
                </td>
                <td>
                  {lease?.endsAt
                    ? format.dateTime(new Date(lease.endsAt), { dateStyle: 'medium' })
                    : lease?.forSeconds
                      ? t('days', { count: lease.forSeconds / 86_400 })
                      : t('noLease')}
                  {lease?.idleAction && lease.idleAfterSeconds && (
                    <Detail>
                      {t('idle', {
                        action: t(`idleActions.${lease.idleAction}`),
                        after: duration(lease.idleAfterSeconds * 1000),
                      })}
                    </Detail>
                  )}
                </td>
                {mayManage && (
                  <td>
                    <Group gap={4} wrap="nowrap">
                      <Button size="xs" variant="light" onClick={() => setAsked({ about: 'use', template })}>
                        {t('use')}
                      </Button>
                      <RowMenu label={tDepartments('actionsOf', { name: template.name })}>
                        <MenuItem
                          icon={IconFileImport}
                          onClick={() => setAsked({ about: 'import', template })}
                        >
                          {t('import')}
                        </MenuItem>
                        {isOwn && (
                          <>
                            <MenuItem icon={IconPencil} onClick={() => setAsked({ about: 'edit', template })}>
                              {t('edit')}
                            </MenuItem>
                            <MenuItem
                              isDanger
                              icon={IconTrash}
                              onClick={() => setAsked({ about: 'delete', template })}
                            >
                              {t('delete')}
                            </MenuItem>
                          </>
                        )}
                      </RowMenu>
                    </Group>
                  </td>
                )}
              </tr>
            );
          })}
        </ListTable>
      )}
      {asked?.about === 'edit' && <TemplateDialog template={asked.template} onClose={close} onDone={done} />}
      {asked?.about === 'use' && <FromTemplateDialog template={asked.template} onClose={close} />}
      {asked?.about === 'import' && <ImportDrvmsDialog templateId={asked.template.id} onClose={close} />}
      {asked?.about === 'delete' && (
        <ConfirmDialog
          title={t('deleteOf', { name: asked.template.name })}
          what={t('deleteWhat')}
          does={t('delete')}
          act={() => remove({ template: asked.template.id })}
          onClose={close}
          onDone={refresh}
        />
      )}
    </Stack>
  );
}
