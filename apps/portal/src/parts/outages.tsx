'use client';
import { Alert, Text } from '@mantine/core';
import { useTranslations } from 'next-intl';

/** Warns of the published ports and devices that a change takes out of service. */
export function Outages({
  of,
}: {
  of: readonly { kind: string; drvm: string; node: string; name: string }[];
}) {
  const t = useTranslations('outages');
  if (of.length === 0) return null;
  return (
    <Alert color="orange" title={t('title')}>
      {of.map(({ kind, drvm, node, name }) => (
        <Text size="sm" key={`${kind}/${node}/${name}`}>
          {t(`kinds.${kind}`, { drvm, node, name })}
        </Text>
      ))}
    </Alert>
  );
}
