'use client';
import { Button, Group, Text } from '@mantine/core';
import dynamic from 'next/dynamic';
import { useTranslations } from 'next-intl';
import { useState } from 'react';
import { Section } from '@/parts/section';
import { Tag } from '@/parts/tag';
import type { TotpAction } from './totp-dialog';

const TotpDialog = dynamic(() => import('./totp-dialog'), { ssr: false });

export function TotpPanel({ isOn, onChange }: { isOn: boolean; onChange: () => void }) {
  const t = useTranslations('totp');
  const [action, setAction] = useState<TotpAction | null>(null);
  const close = () => {
    setAction(null);
    onChange();
  };
  const actions: TotpAction[] = isOn ? ['renew', 'turnOff'] : ['setUp'];
  return (
    <Section title={t('title')} aside={<Tag color={isOn ? 'teal' : 'gray'}>{t(isOn ? 'on' : 'off')}</Tag>}>
      <Text size="sm" c="dimmed" mb="sm">
        {t('what')}
      </Text>
      <Group>
        {actions.map((each) => (
          <Button key={each} variant={isOn ? 'default' : 'filled'} onClick={() => setAction(each)}>
            {t(each)}
          </Button>
        ))}
      </Group>
      {action && <TotpDialog action={action} onClose={close} />}
    </Section>
  );
}
