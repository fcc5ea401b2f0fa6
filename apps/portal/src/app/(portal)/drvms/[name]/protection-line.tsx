import type { Localizable } from '@drvs/contracts/localizable';
import { Group, Text } from '@mantine/core';
import { IconShieldCheck, IconShieldExclamation } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import { useErrorText } from '@/i18n/use-error-text';

type Reason = 'not-replicated' | 'too-few-nodes' | 'no-primary' | 'no-replica' | 'no-quorum';

/** Whether a replicated DRVM survives the loss of any one node now. */
export function ProtectionLine({
  protection,
}: {
  protection: { reason?: string | null; detail: string; detailText?: Localizable | null };
}) {
  const t = useTranslations('drvm.protection');
  const translate = useErrorText();
  const reason = protection.reason as Reason | null;
  if (reason === 'not-replicated') return null;
  const Icon = reason ? IconShieldExclamation : IconShieldCheck;
  return (
    <Group gap={6} wrap="nowrap">
      <Icon size={16} color={`var(--mantine-color-${reason ? 'orange' : 'teal'}-text)`} aria-hidden />
      <Text
        size="sm"
        fw={reason ? 600 : undefined}
        title={translate(protection.detailText ?? protection.detail)}
      >
        {t(reason ?? 'yes')}
      </Text>
    </Group>
  );
}
