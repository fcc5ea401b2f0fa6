'use client';
import {
  InputError,
  parseCpu,
  parseDiskGiB,
  parseMemoryMiB,
  parseNumber,
  parsePercent,
  parseWholeNumber,
} from '@drvs/input';
import { TextInput, type TextInputProps } from '@mantine/core';
import { useLocale, useTranslations } from 'next-intl';
import { useEffect, useRef, useState } from 'react';
import { Detail } from './small';

/** What a field holds: '' if it is empty, NaN if it is not valid. */
export type Quantity = number | '';

const KINDS = {
  cpu: { unit: ' vCPU', parse: (text: string) => parseCpu(text, { allowsZero: true }) },
  memoryMiB: {
    unit: ' MiB',
    parse: (text: string) => parseMemoryMiB(text, { unit: 'MiB', allowsZero: true }),
  },
  diskGiB: { unit: ' GiB', parse: (text: string) => parseDiskGiB(text, { unit: 'GiB', allowsZero: true }) },
  percent: { unit: ' %', parse: parsePercent },
  whole: { unit: '', parse: parseWholeNumber },
  number: { unit: '', parse: parseNumber },
};

/** In Spanish `1.000` is a thousand, so it is treated as ambiguous, as `1,000` always is. */
const THOUSANDS_POINT = /^(\s*[1-9]\d{0,2})\.(?=\d{3}(?![\d.,]))/;

interface Props extends Omit<TextInputProps, 'value' | 'onChange' | 'min' | 'max'> {
  kind: keyof typeof KINDS;
  value: Quantity;
  onChange: (value: Quantity) => void;
  min?: number;
  max?: number;
}

/**
 * A number or an amount, read as the CLI reads it. It shows how it understood another unit, and never corrects a value:
 * one that is not valid gets a message and keeps its form from being submitted.
 */
export function QuantityInput({ kind, value, onChange, min, max, ...input }: Props) {
  const t = useTranslations('quantity');
  const locale = useLocale();
  const field = useRef<HTMLInputElement>(null);
  const [typed, setTyped] = useState<{ text: string; value: Quantity; error: string | null } | null>(null);
  const { unit, parse } = KINDS[kind];

  const written = (amount: Quantity): string => {
    if (amount === '' || Number.isNaN(amount)) return '';
    const local = amount.toLocaleString(locale, { useGrouping: false, maximumFractionDigits: 20 });
    // `1,125` would be ambiguous when it is read again.
    return local.replace(/^-?[1-9]\d{0,2},\d{3}$/, (digits) => `${digits}0`) + unit;
  };
  const read = (text: string): { value: Quantity; error: string | null } => {
    const invalid = (error: string | null) => ({ value: Number.NaN, error });
    if (text.trim() === '') return input.required ? invalid(t('required')) : { value: '', error: null };
    try {
      const amount = parse(locale === 'es' ? text.replace(THOUSANDS_POINT, '$1,') : text);
      if (min !== undefined && amount < min) return invalid(t('min', { amount: written(min) }));
      if (max !== undefined && amount > max) return invalid(t('max', { amount: written(max) }));
      return { value: amount, error: null };
    } catch (error) {
      if (!(error instanceof InputError)) throw error;
      return invalid(t(error.fault === 'AmbiguousNumber' ? 'ambiguous' : `kinds.${kind}`));
    }
  };

  // What was typed is shown until the form sets another value.
  const current = typed !== null && Object.is(typed.value, value) ? typed : null;
  const error = current?.error ?? null;
  useEffect(() => field.current?.setCustomValidity(error ?? ''), [error]);
  const understood = unit !== '' && current !== null && current.text !== written(value) ? written(value) : '';
  return (
    <TextInput
      {...input}
      ref={field}
      autoComplete="off"
      inputMode={kind === 'whole' ? 'numeric' : undefined}
      value={current?.text ?? written(value)}
      error={error}
      onChange={({ currentTarget: { value: text } }) => {
        const next = read(text);
        setTyped({ text, ...next });
        onChange(next.value);
      }}
      onBlur={() => error === null && setTyped(null)}
      rightSection={understood && <Detail style={{ whiteSpace: 'nowrap' }}>{`= ${understood}`}</Detail>}
      rightSectionWidth={`${understood.length + 1}ch`}
      rightSectionPointerEvents="none"
    />
  );
}
