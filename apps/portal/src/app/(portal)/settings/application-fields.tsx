import { Button, Fieldset, SimpleGrid, Stack, Text, Textarea, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import type { SiteApplication } from './kinds';

/** The applications that the site offers besides the built-in ones. */
export function ApplicationFields({
  applications,
  onChange,
}: {
  applications: SiteApplication[];
  onChange: (applications: SiteApplication[]) => void;
}): ReactNode {
  const t = useTranslations('settings.applications');
  const fields = (application: SiteApplication, index: number): ReactNode => {
    const edit = (change: Partial<SiteApplication>): void =>
      onChange(applications.with(index, { ...application, ...change }));
    return (
      <Fieldset key={index} legend={application.title || t('new')}>
        <Stack gap="xs">
          <SimpleGrid cols={{ base: 1, xs: 2 }} spacing="xs" style={{ alignItems: 'end' }}>
            <TextInput
              label={t('title')}
              placeholder="TensorBoard"
              required
              maxLength={60}
              value={application.title}
              onChange={(event) => edit({ title: event.currentTarget.value })}
            />
            <TextInput
              label={t('name')}
              placeholder="tensorboard"
              required
              pattern="[a-z][a-z0-9]{0,19}"
              title={t('nameRule')}
              value={application.name}
              onChange={(event) => edit({ name: event.currentTarget.value })}
            />
            <TextInput
              label={t('port')}
              placeholder="6006"
              required
              type="number"
              min={1_024}
              max={65_535}
              value={application.port || ''}
              onChange={(event) => edit({ port: Number(event.currentTarget.value) })}
            />
            <TextInput
              label={t('startSeconds')}
              placeholder="300"
              type="number"
              min={1}
              max={3_600}
              value={application.startSeconds ?? ''}
              onChange={(event) => edit({ startSeconds: Number(event.currentTarget.value) || undefined })}
            />
          </SimpleGrid>
          <Textarea
            label={t('command')}
            placeholder="tensorboard --logdir runs"
            required
            rows={2}
            value={application.command}
            onChange={(event) => edit({ command: event.currentTarget.value })}
          />
          <Button
            size="xs"
            variant="default"
            style={{ alignSelf: 'end' }}
            onClick={() => onChange(applications.toSpliced(index, 1))}
          >
            {t('remove')}
          </Button>
        </Stack>
      </Fieldset>
    );
  };
  return (
    <Stack>
      <Text size="sm">{t('what')}</Text>
      {applications.map(fields)}
      <Button
        size="xs"
        variant="default"
        style={{ alignSelf: 'start' }}
        onClick={() => onChange([...applications, { name: '', title: '', command: '', port: 0 }])}
      >
        {t('add')}
      </Button>
    </Stack>
  );
}
