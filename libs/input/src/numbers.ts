import { msg } from '@drvs/contracts/localizable';
import { InputError, MAX_VALUE_LENGTH, quoted } from './input-error.js';
import { plain } from './spelling.js';

const DECIMAL = /^(?:\d+[.,]?|\d*[.,]\d+)$/;
/** Groups of three digits, and perhaps a fraction after another separator: `1 024`, `1,234.5`, `1.234.567`. */
const GROUPED = /^[1-9]\d{0,2}([ '’.,])\d{3}(?:\1\d{3})*(?:(?!\1)([.,])\d+)?$/;
/** One and a half to some, fifteen hundred to others. */
const AMBIGUOUS = /^[1-9]\d{0,2}([.,])\d{3}$/;

/**
 * An unsigned number, or NaN. A point before three digits is a decimal point, unless the thing counted comes in whole units.
 * @throws InputError AmbiguousNumber
 */
export function magnitude(digits: string, isWholeUnit: boolean): number {
  const separator = AMBIGUOUS.exec(digits)?.[1];
  if (separator === ',' || (separator === '.' && isWholeUnit)) {
    const [whole, decimal] = [digits.replace(separator, ''), Number(digits.replace(',', '.'))];
    throw new InputError(
      'AmbiguousNumber',
      msg`${digits} is ambiguous: it can mean ${whole} or ${decimal}`,
      isWholeUnit ? msg`Write ${whole}, without a separator.` : msg`Write ${whole} or ${decimal}.`,
    );
  }
  if (DECIMAL.test(digits)) return Number(digits.replace(',', '.'));
  const group = GROUPED.exec(digits)?.[1];
  return group === undefined ? Number.NaN : Number(digits.replaceAll(group, '').replace(',', '.'));
}

/** `1,5 GiB` as its digits and its unit; both are empty if the text does not begin with a number. */
export function splitUnit(text: string): { digits: string; unit: string } {
  const match = text.length > MAX_VALUE_LENGTH ? null : /^\+?([\d.,][\d.,'’ ]*)(.*)$/.exec(plain(text));
  return { digits: match?.[1]?.trim() ?? '', unit: match?.[2] ?? '' };
}

function signed(text: string, isWholeUnit: boolean): number {
  const match = text.length > MAX_VALUE_LENGTH ? null : /^([+-]?)(.+?)(e[+-]?\d+)?$/i.exec(plain(text));
  const [, sign = '', digits = '', exponent] = match ?? [];
  const size = magnitude(digits, isWholeUnit);
  const value = exponent === undefined ? size : Number(`${size}${exponent}`);
  if (!Number.isFinite(value))
    throw new InputError('NotANumber', msg`${quoted(text)} is not a number`, 'Write one such as 2 or 0.5.');
  return sign === '-' && value !== 0 ? -value : value;
}

/** `0.5`, `0,5`, `-3`, `1 024`, `1e6`. @throws InputError */
export const parseNumber = (text: string): number => signed(text, false);

/** 0, 1, 2, …; `3.0` is 3. @throws InputError */
export function parseWholeNumber(text: string): number {
  const value = signed(text, true);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new InputError('NotWhole', msg`${quoted(text)} is not a whole number`, 'Write one such as 3.');
}

/** `150`, `150%` or `12,5 %`, in per cent. @throws InputError */
export const parsePercent = (text: string): number => parseNumber(text.replace(/%\s*$/, ''));
