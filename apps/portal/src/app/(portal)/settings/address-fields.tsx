import { SimpleGrid, Stack, Switch, TextInput } from '@mantine/core';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { QuantityInput } from '@/parts/quantity-input';
import type { AddressRange } from './kinds';

const FIRST_RANGE: AddressRange = { first: '', last: '', prefixLength: 24, router: '' };

export function AddressFields({
  range,
  onChange,
}: {
  range: AddressRange | null;
  onChange: (range: AddressRange | null) => void;
}): ReactNode {
  const t = useTranslations('settings.addresses');
  return (
    <Stack>
      <Switch
        label={t('isUsed')}
        checked={range !== null}
        onChange={(event) => onChange(event.currentTarget.checked ? FIRST_RANGE : null)}
      />
      {range && (
        <SimpleGrid cols={{ base: 1, xs: 2 }} className="fields">
          {(['first', 'last', 'router'] as const).map((name) => (
            <TextInput
              key={name}
              label={t(name)}
              required
              withAsterisk={false}
              value={range[name]}
              onChange={(event) => onChange({ ...range, [name]: event.currentTarget.value.trim() })}
            />
          ))}
          <QuantityInput
            kind="whole"
            required
            withAsterisk={false}
            label={t('prefixLength')}
            value={range.prefixLength}
            onChange={(value) => onChange({ ...range, prefixLength: Number(value) })}
            min={8}
          />
        </SimpleGrid>
      )}
    </Stack>
  );
}
