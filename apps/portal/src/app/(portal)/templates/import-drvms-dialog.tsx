'use client';
import { Button, Group, NativeSelect, Text } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { useFormatter, useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ImportDrvmsMutation } from '@/graphql/imports';
import { TemplatesQuery } from '@/graphql/templates';
import { METRICS, useAmounts } from '@/parts/amounts';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form } from '@/parts/form';
import { ImportRows, withRowError } from '@/parts/import/import-rows';
import { TableDrop, type TableFile } from '@/parts/import/table-drop';
import { PATIENT, usePreview } from '@/parts/import/use-preview';
import Link from '@/parts/link';
import { Refusal } from '@/parts/refusal';
import { usePolledQuery } from '@/parts/use-polled-query';
import { useViewer } from '@/session/session';

/** One DRVM for each row of a file; a template gives what the row leaves out. */
export default function ImportDrvmsDialog({
  templateId,
  onClose,
}: {
  templateId?: string;
  onClose: () => void;
}) {
  const t = useTranslations('importing');
  const tTemplates = useTranslations('templates');
  const tDrvms = useTranslations('drvms');
  const format = useFormatter();
  const { amount } = useAmounts();
  const viewer = useViewer();
  const known = usePolledQuery({ query: TemplatesQuery });
  const templates = known.data?.templates;
  const [chosen, setChosen] = useInputState(templateId);
  const [file, setFile] = useState<TableFile | null>(null);
  const template = chosen ?? templates?.[0]?.id;
  const [imported, run] = useMutation(ImportDrvmsMutation);
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  const request = file && template ? { template, file: file.base64, timeZone } : null;
  const preview = usePreview(ImportDrvmsMutation, request && { ...request, dryRun: true });
  const result = (imported.data ?? preview.data)?.importDrvmFile;
  const count = result?.rows.filter(({ outcome }) => outcome === 'fits').length ?? 0;

  return (
    <Dialog title={t('drvms.title')} size={1000} onClose={onClose} closeOnClickOutside={false}>
      <Form onSubmit={() => request && run({ ...request, dryRun: false }, PATIENT)}>
        {templates?.length === 0 && (
          <Text size="sm">
            {t('drvms.noTemplate')} <Link href="/templates">{tTemplates('title')}</Link>
          </Text>
        )}
        {!imported.data && templates?.length !== 0 && (
          <>
            <NativeSelect
              label={tTemplates('template')}
              description={t('drvms.templateHint')}
              maw={420}
              data={templates?.map(({ id, name, tenant }) => ({
                value: id,
                label: `${name} (${tenant ?? tTemplates('allDepartments')})`,
              }))}
              value={template}
              onChange={setChosen}
            />
            <TableDrop file={file} hint={t('drvms.hint')} onFile={setFile} />
          </>
        )}
        {result && (
          <ImportRows
            rows={result.rows.map(withRowError)}
            notices={result.noticeTexts ?? []}
            isStale={preview.isStale}
            maxHeight="36vh"
            columns={[
              [tDrvms('name'), ({ name }) => name],
              [tDrvms('department'), ({ values }) => values && (values.tenant ?? viewer.tenant)],
              [tDrvms('owner'), ({ values }) => values?.owner],
              [
                tTemplates('resources'),
                ({ values }) => values && METRICS.map((metric) => amount(metric, values[metric])).join(' · '),
              ],
              [
                tTemplates('lease'),
                ({ values }) =>
                  values?.leaseEndsAt
                    ? format.dateTime(new Date(values.leaseEndsAt), {
                        dateStyle: 'medium',
                        timeStyle: 'long',
                      })
                    : values?.leaseSeconds && tTemplates('days', { count: values.leaseSeconds / 86_400 }),
              ],
              [tDrvms('nodes'), ({ nodes }) => nodes.join(', ')],
            ]}
          />
        )}
        <Refusal error={known.error ?? preview.error ?? imported.error} />
        {imported.data ? (
          <Group justify="flex-end">
            <Button onClick={onClose}>{t('done')}</Button>
          </Group>
        ) : (
          <DialogButtons
            onClose={onClose}
            type="submit"
            loading={imported.fetching || preview.isStale}
            disabled={count === 0}
          >
            {t('drvms.confirm', { count })}
          </DialogButtons>
        )}
      </Form>
    </Dialog>
  );
}
