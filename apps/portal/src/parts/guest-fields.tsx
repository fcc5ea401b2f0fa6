'use client';
import { NativeSelect, Textarea } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';

const CHOICES = {
  firmware: ['BIOS', 'UEFI'],
  diskBus: ['VirtIO', 'SATA'],
  networkCard: ['VirtIO', 'E1000'],
  osType: ['other', 'Windows'],
};
/** An empty or missing value is the default. */
export type GuestValues = Partial<Record<keyof typeof CHOICES | 'userData', string>>;

/** The hardware and cloud-init data of guests. The default image has no choice of hardware. */
export default function GuestFields({
  values,
  hasImage,
  isNew = true,
  onChange,
}: {
  values: GuestValues;
  hasImage: boolean;
  isNew?: boolean;
  onChange: (change: GuestValues) => void;
}): ReactNode {
  const t = useTranslations('guests.settings');
  return (
    <>
      {Object.entries(hasImage ? CHOICES : ({} as typeof CHOICES)).map(([name, labels]) => (
        <NativeSelect
          key={name}
          name={name}
          label={t(name)}
          data={[
            ...(isNew ? [{ value: '', label: t('ofImage') }] : []),
            ...labels.map((label) => ({
              value: label.toLowerCase(),
              label: label === 'other' ? t('other') : label,
            })),
          ]}
          value={values[name as keyof GuestValues] ?? ''}
          onChange={(event) => onChange({ [name]: event.currentTarget.value })}
        />
      ))}
      <Textarea
        name="userData"
        label={t('userData')}
        description={t(isNew ? 'userDataHint' : 'userDataChange')}
        placeholder="#cloud-config"
        rows={4}
        spellCheck={false}
        style={{ gridColumn: '1 / -1' }}
        styles={{ input: { fontFamily: 'var(--mantine-font-family-monospace)' } }}
        value={values.userData ?? ''}
        onChange={(event) => onChange({ userData: event.currentTarget.value })}
      />
    </>
  );
}
