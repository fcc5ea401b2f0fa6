import { readFile } from 'node:fs/promises';
import type { RouteBody, RouteResponse } from '@drvs/client';
import { PLANNER_KINDS, PLANNER_MODES } from '@drvs/contracts';
import { type InputError, parseNumber } from '@drvs/input';
import type { Command } from 'commander';
import { Failure, usage } from '../failure.js';
import { renderSection, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';
import { registerLending } from './loan.js';

export function registerPolicy(program: Command, shell: Shell): void {
  const policy = program
    .command('policy')
    .description('manage planner policy: modes, time windows and parameters');

  policy
    .command('show')
    .description('show planner modes, parameters and time windows')
    .action(async () => {
      shell.result(await shell.api.get('/planner'), render);
    });

  policy
    .command('set')
    .description(
      'set modes or parameters, such as balance=automatic, hotUtilisation=0.75 or power.nodesMin=2; NAME= restores the default',
    )
    .argument('[changes...]', 'kind=off|manual|automatic, or parameter=number')
    .option(
      '--windows <file>',
      'JSON list of time windows for automatic plans; replaces all existing windows',
    )
    .action(async (words: string[], options: { windows?: string }) => {
      if (words.length === 0 && options.windows === undefined)
        throw usage('nothing to set', 'For instance: drvs policy set balance=automatic');
      const windows = options.windows === undefined ? undefined : await readWindows(options.windows);
      const change = { ...parseChanges(words), ...(windows === undefined ? {} : { windows }) };
      shell.result(await shell.api.patch('/planner', { body: change }), render);
    });

  registerLending(policy, shell);
}

type Settings = RouteResponse<'get', '/planner'>;
type PolicyChange = RouteBody<'patch', '/planner'>;

export function parseChanges(words: readonly string[]): PolicyChange {
  const change: PolicyChange = {};
  for (const word of words) {
    const at = word.indexOf('=');
    if (at < 1)
      throw usage(
        `"${word}" is not of the form name=value`,
        'Write name=value, for instance hotUtilisation=0.75.',
      );
    const name = word.slice(0, at);
    const value = word.slice(at + 1);
    if ((PLANNER_KINDS as readonly string[]).includes(name)) {
      const mode = PLANNER_MODES.find((known) => known === value);
      if (mode === undefined)
        throw usage(`${name} must be one of ${PLANNER_MODES.join(', ')}, not "${value}"`);
      change.modes = { ...change.modes, [name]: mode };
      continue;
    }
    const number = value === '' ? null : parameter(name, value);
    const [group, inner] = name.split('.', 2) as [string, string | undefined];
    const before = change.policy?.[group];
    change.policy = {
      ...change.policy,
      [group]:
        inner === undefined ? number : { ...(typeof before === 'object' ? before : {}), [inner]: number },
    };
  }
  return change;
}

function parameter(name: string, value: string): number {
  try {
    return parseNumber(value);
  } catch (error) {
    throw usage(`${name} must be a number, not "${value}"`, (error as InputError).hint);
  }
}

async function readWindows(path: string): Promise<PolicyChange['windows']> {
  const { parseJsonFile } = await import('@drvs/input/files');
  try {
    return parseJsonFile(await readFile(path)) as PolicyChange['windows'];
  } catch (error) {
    throw new Failure(
      'InvalidInput',
      `the time windows in ${path} cannot be read: ${(error as Error).message}`,
      {
        field: 'windows',
        hint: 'For instance [{"kinds": ["consolidate"], "effect": "only", "from": "22:00", "to": "06:00"}].',
      },
    );
  }
}

function render({ modes, policy, changed, windows, updatedBy, updatedAt }: Settings): string {
  const values = Object.entries(policy).flatMap(([name, value]) =>
    typeof value === 'number'
      ? [[name, value] as const]
      : Object.entries(value).map(([inner, number]) => [`${name}.${inner}`, number] as const),
  );
  return [
    renderTable(['PLANNER', 'MODE'], Object.entries(modes)),
    `\n${renderTable(
      ['PARAMETER', 'VALUE', ''],
      values.map(([name, value]) => [name, String(value), changed.includes(name) ? 'changed' : '']),
    )}`,
    renderSection('', windows, {
      WINDOW: 'effect',
      PLANNERS: ({ kinds }) => kinds.join(', '),
      DAYS: ({ days }) => days.join(', '),
      FROM: 'from',
      TO: 'to',
      ZONE: 'timeZone',
    }),
    updatedBy === null ? '' : `\nChanged by ${updatedBy} at ${updatedAt}\n`,
  ].join('');
}
