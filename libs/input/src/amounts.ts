/** Units are those of Kubernetes, in any letter case: Ki, Mi, Gi, Ti are powers of 1024; k, M, G, T powers of 1000. */

import { msg } from '@drvs/contracts/localizable';
import { InputError, MAX_VALUE_LENGTH, quoted } from './input-error.js';
import { magnitude, splitUnit } from './numbers.js';
import { plain } from './spelling.js';

export interface AmountOptions {
  /** The unit of a bare number, where a form's label or a column's header names one. */
  unit?: string;
  allowsZero?: boolean;
}

const MIB = 2 ** 20;
const GIB = 2 ** 30;
/** Keeps a floating-point remainder from rounding a size up. */
const EPSILON = 1e-9;

const isAmount = (value: number, allowsZero = false): boolean =>
  value <= Number.MAX_SAFE_INTEGER && (value > 0 || (allowsZero && value === 0));

/** vCPUs, in steps of a thousandth: `2`, `0,5`, `500m`, `2 vCPU`. @throws InputError */
export function parseCpu(text: string, options: AmountOptions = {}): number {
  const { digits, unit: typed } = splitUnit(text);
  const unit = typed || (options.unit ?? '');
  const isMilli = /^(m|[Mm]illi(cores?|cpus?)?)$/.test(unit);
  const isKnown = isMilli || /^(v?cpus?|cores?|nucleos?)?$/i.test(unit);
  const exact = isKnown ? magnitude(digits, isMilli) * (isMilli ? 1 : 1000) : Number.NaN;
  const milli = Math.round(exact);
  if (!isAmount(milli, options.allowsZero && exact === 0) || (isMilli && milli !== exact)) {
    const hint = 'Write vCPUs such as 2, 0.5 or 500m (thousandths).';
    throw new InputError('NotCpu', msg`${quoted(text)} is not an amount of CPU`, hint);
  }
  if (Math.abs(exact - milli) > 1e-6 * milli) {
    const message = msg`${quoted(text)} is not a whole number of thousandths of a vCPU`;
    throw new InputError('CpuTooFine', message, msg`${milli}m is the nearest valid amount.`);
  }
  return milli / 1000;
}

function bytesPer(unit: string): number {
  const match = /^(?:([kmgt])(i?)b?|b|bytes?)$/.exec(unit.toLowerCase());
  if (!match) return Number.NaN;
  return match[1] === undefined ? 1 : (match[2] ? 1024 : 1000) ** ('kmgt'.indexOf(match[1]) + 1);
}

/** In whole steps of `stepBytes`, rounded up. */
function parseSize(text: string, options: AmountOptions, stepBytes: number, what: string): number {
  const hint = 'Write a number with a unit, such as 512Mi or 4Gi (Ki, Mi, Gi, Ti or k, M, G, T).';
  const { digits, unit: typed } = splitUnit(text);
  const unit = typed || options.unit;
  const factor = unit ? bytesPer(unit) : 1;
  const bytes = magnitude(digits, factor <= stepBytes) * factor;
  if (Number.isNaN(bytes)) throw new InputError('NotASize', msg`${quoted(text)} is not a size`, hint);
  if (bytes === 0 && options.allowsZero) return 0;
  if (!unit) throw new InputError('NoUnit', msg`${digits} has no unit`, hint);
  const steps = Math.ceil(bytes / stepBytes - EPSILON);
  if (isAmount(steps)) return steps;
  throw new InputError('NotASize', msg`${quoted(text)} is not an amount of ${what}`, hint);
}

/** Whole MiB, rounded up: `512Mi`, `1,5 GiB`, `4g`. @throws InputError */
export const parseMemoryMiB = (text: string, options: AmountOptions = {}): number =>
  parseSize(text, options, MIB, 'memory');

/** Whole GiB, rounded up. @throws InputError */
export const parseDiskGiB = (text: string, options: AmountOptions = {}): number =>
  parseSize(text, options, GIB, 'disk');

/** Whole MiB, rounded up. @throws InputError */
export const parseDiskMiB = (text: string): number => parseSize(text, {}, MIB, 'disk');

/** Mbit/s: `100`, `100M`, `1 Gbit/s`. Bytes per second, `100 MB/s`, are refused. @throws InputError */
export function parseNetworkMbps(text: string, options: AmountOptions = {}): number {
  const { digits, unit } = splitUnit(text);
  const prefix = /^(?:([MmGg])(?:b|bps|b\/s|bits?(?:\/s)?)?)?$/.exec(unit || (options.unit ?? ''));
  const factor = prefix?.[1]?.toLowerCase() === 'g' ? 1000 : 1;
  const exact = prefix ? magnitude(digits, factor === 1) * factor : Number.NaN;
  if (isAmount(Math.round(exact), options.allowsZero && exact === 0)) return Math.round(exact);
  const hint = 'Write Mbit/s, such as 100, 100M or 1G.';
  throw new InputError('NotABandwidth', msg`${quoted(text)} is not a bandwidth`, hint);
}

/** Months and years have no fixed length, and `6M` may mean months: neither is here. */
const TIME_UNITS: readonly [RegExp, number][] = [
  [/^(s|secs?|seconds?|seg|segundos?)$/i, 1],
  [/^m$/, 60],
  [/^(mins?|minutes?|minutos?)$/i, 60],
  [/^(h|hs|hrs?|hours?|horas?)$/i, 3_600],
  [/^(d|days?|dias?)$/i, 86_400],
  [/^(w|weeks?|semanas?)$/i, 604_800],
];

/** Seconds: `90s`, `30d`, `1h30m`, `1,5 h`, `30 días`. @throws InputError */
export function parseDurationSeconds(text: string): number {
  const whole = text.length > MAX_VALUE_LENGTH ? '' : plain(text);
  let seconds = 0;
  const rest = whole.replace(/([\d.,]+) ?([a-z]+) ?/gi, (_, digits: string, unit: string) => {
    const factor = TIME_UNITS.find(([name]) => name.test(unit))?.[1] ?? Number.NaN;
    seconds += magnitude(digits, true) * factor;
    return '';
  });
  if (rest === '' && isAmount(Math.round(seconds))) return Math.round(seconds);
  const hint = 'Write a number and s, m (minutes), h, d or w, such as 30d.';
  throw new InputError('NotADuration', msg`${quoted(text)} is not a duration`, hint);
}
