/** Lists of amounts on the command line, and amounts and times as they are printed. */
import {
  looksLikeDate,
  parseCpu,
  parseDiskGiB,
  parseDurationSeconds,
  parseEnd,
  parseInstant,
  parseMemoryMiB,
  parseNetworkMbps,
  parseStart,
} from '@drvs/input';
import { usage } from './failure.js';
import type { Shell } from './shell.js';

const MIB = 2 ** 20;

/** An option's date or time, as the API takes it. */
export const parseTime = (text: string): string => parseInstant(text).toISOString();

/** A date is the beginning of the local day. */
export const parseStartTime = (text: string): string => parseStart(text).toISOString();

/** A date includes the whole local day. */
export const parseEndTime = (text: string): string => parseEnd(text).toISOString();

/** A duration from now, or a future date, which is included. */
export function parseExpiry(text: string): Date {
  if (!looksLikeDate(text)) return new Date(Date.now() + parseDurationSeconds(text) * 1000);
  const at = parseEnd(text);
  if (at.getTime() > Date.now()) return at;
  throw usage(
    `${formatInstant(at.toISOString())} is in the past`,
    'Give a later date, or a duration such as 30d.',
  );
}

/** `cpu=4 memory=4Gi disk=20Gi network=1G`, each at most once; `none` takes a limit away (null). */
export function parseAmounts(words: readonly string[]): Record<string, number | null> {
  const amounts: Record<string, number | null> = {};
  for (const word of words) {
    const at = word.indexOf('=');
    const name = word.slice(0, Math.max(at, 0));
    const value = word.slice(at + 1);
    const parser = {
      cpu: { field: 'cpu', parse: parseCpu },
      memory: { field: 'memoryMiB', parse: parseMemoryMiB },
      disk: { field: 'diskGiB', parse: parseDiskGiB },
      network: { field: 'networkMbps', parse: parseNetworkMbps },
    }[name];
    if (at < 1 || !parser) {
      throw usage(`"${word}" is not an amount`, 'Write cpu=4, memory=4Gi, disk=20Gi or network=1G.');
    }
    if (parser.field in amounts) throw usage(`${name} is given twice`);
    amounts[parser.field] = value === 'none' ? null : parser.parse(value);
  }
  return amounts;
}

export function formatBytes(bytes: number): string {
  let value = bytes;
  for (const unit of ['B', 'KiB', 'MiB', 'GiB']) {
    if (Math.abs(value) < 1024 || unit === 'GiB') {
      return `${unit === 'B' || value >= 100 ? Math.round(value) : trim(value.toFixed(1))} ${unit}`;
    }
    value /= 1024;
  }
  return `${value} GiB`;
}

const trim = (text: string): string => text.replace(/\.0+$/, '');

export const formatMiB = (mib: number): string => formatBytes(mib * MIB);
export const formatCpu = (cpu: number): string => String(Math.round(cpu * 1000) / 1000);

/** `950ms`, `3.2s`, `4m12s`, `3h05m`, `2d04h`. */
export function formatMs(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)}ms`;
  const seconds = ms / 1000;
  if (seconds < 60) return `${trim(seconds.toFixed(1))}s`;
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0');
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m${two(seconds % 60)}s`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3600)}h${two((seconds % 3600) / 60)}m`;
  return `${Math.floor(seconds / 86_400)}d${two((seconds % 86_400) / 3600)}h`;
}

/** How long ago an ISO time was, for tables. */
export function formatAgo(at: string | null, now: number): string {
  if (at === null) return 'never';
  return `${formatMs(Math.max(0, Math.floor((now - Date.parse(at)) / 1000) * 1000)).replace('0ms', '0s')} ago`;
}

/** The instant in UTC, and in words in the local zone: `2027-07-15T03:00:00.000Z (Thu, 15 Jul 2027, 00:00 GMT-3)`. */
export function formatInstant(at: string): string {
  const local = new Date(at).toLocaleString('en-GB', {
    weekday: 'short',
    day: 'numeric',
    month: 'short',
    year: 'numeric',
    hour: '2-digit',
    minute: '2-digit',
    timeZoneName: 'short',
  });
  return `${at} (${local})`;
}

/** Prints on standard error how `--from` and `--to` were understood. */
export function noteRange(shell: Shell, { from, to }: { from?: unknown; to?: unknown }): void {
  if (shell.isJson) return;
  if (typeof from === 'string') shell.note(`from ${formatInstant(from)}`);
  if (typeof to === 'string') shell.note(`to   ${formatInstant(to)}`);
}
