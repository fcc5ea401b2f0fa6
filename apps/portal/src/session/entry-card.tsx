import { Center, Group, Paper, Stack, Text, Title } from '@mantine/core';
import type { ReactNode } from 'react';
import { HelpLink } from '@/shell/help-link';
import { Logo } from '@/shell/logo';
import { Preferences } from '@/shell/preferences';

/** The frame of the pages that need no session. */
export function EntryCard({ title, what, children }: { title: string; what?: string; children: ReactNode }) {
  return (
    <Center mih="100vh" p="md" component="main">
      <Paper className="card" radius="lg" p={{ base: 'lg', sm: 36 }} w="100%" maw={420} shadow="sm">
        <Stack gap="md">
          <Group justify="space-between">
            <Logo />
            <Group gap={4}>
              <HelpLink />
              <Preferences />
            </Group>
          </Group>
          <div>
            <Title order={1} fz={24}>
              {title}
            </Title>
            {what && (
              <Text c="dimmed" size="sm" mt={4} style={{ overflowWrap: 'anywhere' }}>
                {what}
              </Text>
            )}
          </div>
          {children}
        </Stack>
      </Paper>
    </Center>
  );
}
