'use client';
import { Alert, Button, Stack, Text } from '@mantine/core';
import { IconAlertTriangle } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { CombinedError } from 'urql';
import { Detail } from './small';
import { useErrorWords } from './use-error-words';

/** An error in place of the data: what happened, what to do, and a way to try again. */
export function Trouble({ error, onRetry }: { error: CombinedError; onRetry?: () => void }) {
  const t = useTranslations('errors');
  const { code, title, more } = useErrorWords()(error);
  const isAway = code === 'ApiAway';
  return (
    <Alert
      color="red"
      icon={<IconAlertTriangle aria-hidden />}
      title={isAway ? title : t('failed')}
      role="alert"
      maw={640}
    >
      <Stack gap="xs" align="flex-start">
        {(isAway ? more : [title, ...more]).map((line) => (
          <Text key={line} size="sm">
            {line}
          </Text>
        ))}
        <Detail>{code}</Detail>
        {onRetry && (
          <Button size="xs" variant="light" color="red" onClick={onRetry}>
            {t('retry')}
          </Button>
        )}
      </Stack>
    </Alert>
  );
}
