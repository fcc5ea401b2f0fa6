'use client';
import { Alert, Button, Group, NativeSelect } from '@mantine/core';
import { useInputState } from '@mantine/hooks';
import { IconDownload } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { ImportPeopleMutation } from '@/graphql/imports';
import { ActionButton } from '@/parts/buttons';
import { Dialog } from '@/parts/dialog';
import { DialogButtons, Form } from '@/parts/form';
import { ImportRows, withRowError } from '@/parts/import/import-rows';
import { TableDrop, type TableFile } from '@/parts/import/table-drop';
import { PATIENT, usePreview } from '@/parts/import/use-preview';
import { Refusal } from '@/parts/refusal';
import { saveCsv } from '@/parts/save-csv';
import { toCsv } from '@/parts/to-csv';
import { useViewer } from '@/session/session';

/** Without it, Excel reads UTF-8 as Windows-1252. */
const BYTE_ORDER_MARK = '\u{feff}';

/** Adds the people of a file to a department, and hands over their passwords once. */
export default function ImportPeopleDialog({
  departments,
  onClose,
}: {
  departments: readonly string[];
  onClose: () => void;
}) {
  const t = useTranslations('importing');
  const tDepartments = useTranslations('departments');
  const tProfile = useTranslations('profile');
  const tRoles = useTranslations('shell.roles');
  const viewer = useViewer();
  const [tenant, setTenant] = useInputState(viewer.tenant ?? departments[0]);
  const [file, setFile] = useState<TableFile | null>(null);
  const [isSaved, setSaved] = useState(false);
  const [imported, run] = useMutation(ImportPeopleMutation);
  const input = file && { file: file.base64, tenant };
  const preview = usePreview(ImportPeopleMutation, input && { input: { ...input, dryRun: true } });
  const result = (imported.data ?? preview.data)?.importUsers;
  const count = result?.rows.filter(({ outcome }) => outcome === 'new').length ?? 0;
  const created = result?.rows.filter(({ password }) => password) ?? [];
  // The passwords are in this dialog only, so a stray key must not close it.
  const holdsPasswords = imported.fetching || (created.length > 0 && !isSaved);
  const save = () => {
    const rows = created.map(({ name, displayName, email, password }) => ({
      username: name,
      name: displayName,
      email,
      password,
    }));
    saveCsv(BYTE_ORDER_MARK + toCsv(rows), `${tenant}-passwords.csv`);
    setSaved(true);
  };

  return (
    <Dialog
      title={t('people.title')}
      size={1000}
      onClose={onClose}
      closeOnClickOutside={false}
      closeOnEscape={!holdsPasswords}
      withCloseButton={!holdsPasswords}
    >
      <Form onSubmit={() => input && run({ input }, PATIENT)}>
        {!imported.data && !viewer.tenant && (
          <NativeSelect
            label={tDepartments('department')}
            maw={320}
            data={departments}
            value={tenant}
            onChange={setTenant}
          />
        )}
        {!imported.data && <TableDrop file={file} hint={t('people.hint')} onFile={setFile} />}
        {result && (
          <ImportRows
            rows={result.rows.map(withRowError)}
            notices={result.noticeTexts ?? []}
            isStale={preview.isStale}
            maxHeight="38vh"
            columns={[
              [t('people.user'), ({ name }) => name],
              [tProfile('displayName'), ({ displayName }) => displayName],
              [tProfile('email'), ({ email }) => email],
              [tDepartments('role'), ({ role }) => role && tRoles(role)],
            ]}
          />
        )}
        <Refusal error={preview.error ?? imported.error} />
        {created.length > 0 && <Alert color="yellow">{t('people.passwordsOnce')}</Alert>}
        {imported.data ? (
          <Group justify="flex-end">
            <Button variant={holdsPasswords ? 'default' : 'filled'} onClick={onClose}>
              {t(holdsPasswords ? 'people.discard' : 'done')}
            </Button>
            {created.length > 0 && (
              <ActionButton
                icon={IconDownload}
                iconSize={18}
                variant={isSaved ? 'default' : 'filled'}
                onClick={save}
              >
                {t('people.download')}
              </ActionButton>
            )}
          </Group>
        ) : (
          <DialogButtons
            onClose={() => imported.fetching || onClose()}
            type="submit"
            loading={imported.fetching || preview.isStale}
            disabled={count === 0}
          >
            {t('people.confirm', { count })}
          </DialogButtons>
        )}
      </Form>
    </Dialog>
  );
}
