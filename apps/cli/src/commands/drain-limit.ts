import { parseDurationSeconds } from '@drvs/input';
import { Option } from 'commander';
import { usage } from '../failure.js';

export type AtLimit = 'fail' | 'requeue';

export const drainWithinOption = (name: string): Option =>
  new Option(
    `${name} <duration>`,
    'wait this long for what cannot move yet: tell its owners, and try again',
  ).argParser(parseDurationSeconds);

export const thenOption = (): Option =>
  new Option(
    '--then <action>',
    'at the limit of the drain: fail (default), or requeue the jobs that are left',
  ).choices(['fail', 'requeue']);

/** As the API takes it. */
export function drainLimit(
  seconds: number | undefined,
  atLimit: AtLimit | undefined,
): { drainWithinSeconds?: number; atLimit?: AtLimit } {
  if (atLimit !== undefined && seconds === undefined)
    throw usage('--then needs a time limit for the drain', 'Give one, such as 8h.');
  return { drainWithinSeconds: seconds, atLimit };
}
