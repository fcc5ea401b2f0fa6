import { Button, Paper, Stack, Text } from '@mantine/core';
import Link from '@/parts/link';
import { Heading } from './small';

/** An empty state, with a hint on what to do. */
export function Empty({
  title,
  hint,
  href,
  action,
}: {
  title: string;
  hint: string;
  href?: string;
  action?: string;
}) {
  return (
    <Paper className="card" p="xl" radius="md">
      <Stack gap="xs" align="flex-start">
        <Heading>{title}</Heading>
        <Text c="dimmed">{hint}</Text>
        {href && action && (
          <Button component={Link} href={href} variant="light" mt="xs">
            {action}
          </Button>
        )}
      </Stack>
    </Paper>
  );
}
