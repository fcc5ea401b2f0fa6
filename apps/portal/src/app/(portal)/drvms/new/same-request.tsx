'use client';
import { Button, CopyButton, Group, Stack } from '@mantine/core';
import { useTranslations } from 'next-intl';
import { BASE_PATH } from '@/graphql/addresses';
import { Strong } from '@/parts/small';
import { asCommand, asGraphql, asRest, type WishedDrvm } from './request-words';

/** The request of the form for who would rather write it, or have a program make it. */
export default function SameRequest({ wished }: { wished: WishedDrvm }) {
  const t = useTranslations('newDrvm');
  const words = {
    CLI: asCommand(wished),
    REST: asRest(wished, `${location.origin}${BASE_PATH}`),
    GraphQL: asGraphql(wished),
  };
  return (
    <Stack gap="sm" mt="sm">
      {Object.entries(words).map(([kind, text]) => (
        <div key={kind}>
          <Group justify="space-between" mb={4}>
            <Strong>{kind}</Strong>
            <CopyButton value={text}>
              {({ copied, copy }) => (
                <Button
                  size="compact-xs"
                  variant="subtle"
                  onClick={copy}
                  aria-label={t('copyThis', { kind })}
                >
                  {copied ? t('copied') : t('copy')}
                </Button>
              )}
            </CopyButton>
          </Group>
          <pre className="output">{text}</pre>
        </div>
      ))}
    </Stack>
  );
}
