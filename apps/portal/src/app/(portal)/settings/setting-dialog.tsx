'use client';
import { Button, Group } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { useMutation } from 'urql';
import { SetSettingMutation, UnsetSettingMutation } from '@/graphql/settings';
import { ConfirmDialog } from '@/parts/confirm-dialog';
import { Dialog } from '@/parts/dialog';
import { Form } from '@/parts/form';
import { type DialogEnds } from '@/parts/form-dialog';
import { Refusal } from '@/parts/refusal';
import { Detail } from '@/parts/small';
import type { Setting } from './kinds';
import { MailTestResult } from './mail-test';
import { SettingFields } from './setting-fields';

/** Another value for a setting, or the one that holds without any. */
export default function SettingDialog({
  name,
  about,
  setting,
  base,
  isDefault,
  onClose,
  onDone,
}: DialogEnds & {
  name: string;
  about: string;
  setting: Setting;
  /** The value in JSON, as it was read. */
  base: string;
  isDefault: boolean;
}) {
  const t = useTranslations('settings');
  const [typed, setTyped] = useState(setting);
  const [keeping, set] = useMutation(SetSettingMutation);
  const [isResetting, setResetting] = useState(false);
  const [, unset] = useMutation(UnsetSettingMutation);
  const submit = async () => {
    const response = await set({ key: name, value: JSON.stringify(typed.value), base });
    if (!response.error && !response.data?.setSetting.mailTest) onDone();
  };
  const mailTest = keeping.data?.setSetting.mailTest;
  if (mailTest)
    return (
      <Dialog onClose={onDone} title={t('smtp.saved')}>
        <MailTestResult test={mailTest} onClose={onDone} />
      </Dialog>
    );
  if (isResetting)
    return (
      <ConfirmDialog
        title={about}
        what={t('resetWhat')}
        does={t('reset')}
        act={() => unset({ key: name })}
        onClose={() => setResetting(false)}
        onDone={onDone}
      />
    );
  return (
    <Dialog onClose={onClose} title={about}>
      <Form onSubmit={submit}>
        <Detail ff="monospace">{name}</Detail>
        <SettingFields setting={typed} onChange={setTyped} />
        <Refusal error={keeping.error} />
        <Group justify="space-between">
          {isDefault ? (
            <span />
          ) : (
            <Button variant="subtle" color="gray" onClick={() => setResetting(true)}>
              {t('reset')}
            </Button>
          )}
          <Group>
            <Button variant="default" onClick={onClose}>
              {t('cancel')}
            </Button>
            <Button type="submit" loading={keeping.fetching}>
              {t('keep')}
            </Button>
          </Group>
        </Group>
      </Form>
    </Dialog>
  );
}
