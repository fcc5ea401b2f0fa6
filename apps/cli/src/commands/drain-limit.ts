import { parseDurationSeconds } from '@drvs/input';
import { Option } from 'commander';
import { usage } from '../failure.js';

export type AtLimit = 'fail' | 'requeue' | 'save' | 'end';

export const drainWithinOption = (name: string): Option =>
  new Option(
    `${name} <duration>`,
    'wait this long for what cannot move yet: tell its owners, and try again',
  ).argParser(parseDurationSeconds);

export const thenOption = (byDefault = 'fail'): Option =>
  new Option(
    '--then <action>',
    `what to do with jobs that cannot move, at the time limit or without one at once; end saves what it can, and ends the other jobs, logins and tasks (default: ${byDefault})`,
  ).choices(['fail', 'requeue', 'save', 'end']);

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
  if ((atLimit === 'requeue' || atLimit === 'end') && seconds === undefined)
    throw usage(`--then ${atLimit} needs a time limit for the drain`, 'Give one, such as 8h.');
  return { drainWithinSeconds: seconds, atLimit, suspend };
}
