'use client';
import { Button, Group, Paper, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';

/** Over the page, which stays as it is until one has taken along what was typed there. */
export default function RightsChanged({ role, tenant }: { role: string; tenant: string | null }) {
  const t = useTranslations('session');
  const tRoles = useTranslations('shell.roles');
  return (
    <Paper
      role="alert"
      shadow="xl"
      withBorder
      p="md"
      pos="fixed"
      top={64}
      left="50%"
      w="min(560px, calc(100vw - 24px))"
      style={{
        transform: 'translateX(-50%)',
        zIndex: 1000,
        borderTop: '4px solid var(--mantine-color-orange-6)',
      }}
    >
      <Text fw={600}>{t('rightsChanged')}</Text>
      <Text size="sm">{t('rightsNow', { role: tRoles(role), department: tenant ?? t('wholeCluster') })}</Text>
      <Group justify="flex-end" mt="xs">
        <Button size="xs" variant="default" onClick={() => location.reload()}>
          {t('seeAnew')}
        </Button>
      </Group>
    </Paper>
  );
}
