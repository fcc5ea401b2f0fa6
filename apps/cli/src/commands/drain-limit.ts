import { parseDurationSeconds } from '@drvs/input';
import { Option } from 'commander';
import { usage } from '../failure.js';

export type AtLimit = 'fail' | 'requeue' | 'save';

export const drainWithinOption = (name: string): Option =>
  new Option(
    `${name} <duration>`,
    'wait this long for what cannot move yet: tell its owners, and try again',
  ).argParser(parseDurationSeconds);

export const thenOption = (byDefault = 'fail'): Option =>
  new Option(
    '--then <action>',
    `what to do with jobs that cannot move, at the time limit or without one at once (default: ${byDefault})`,
  ).choices(['fail', 'requeue', 'save']);

export const maintenanceThenOption = (): Option => thenOption('save; with a time limit, fail');

export const suspendOption = (): Option =>
  new Option(
    '--suspend',
    'suspend a linux or vm DRVM that has nowhere else to run, until the node is restored',
  );

/** As the API takes it. */
export function drainLimit(
  seconds: number | undefined,
  atLimit: AtLimit | undefined,
  suspend?: boolean,
): { drainWithinSeconds?: number; atLimit?: AtLimit; suspend?: boolean } {
  if (atLimit === 'requeue' && seconds === undefined)
    throw usage('--then requeue needs a time limit for the drain', 'Give one, such as 8h.');
  return { drainWithinSeconds: seconds, atLimit, suspend };
}
