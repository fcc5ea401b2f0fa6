import type { RouteBody } from '@drvs/client';
import { type NodePowerView, POWER_DRIVERS } from '@drvs/contracts';
import { type Command, Option } from 'commander';
import { usage } from '../failure.js';
import { readInputText } from '../input-file.js';
import { renderFacts, renderSection } from '../output/table.js';
import { formatAgo } from '../quantities.js';
import type { Shell } from '../shell.js';
import { jsonOrText } from './json-or-text.js';
import { noWait } from './no-wait.js';

const MAX_SECRET_BYTES = 16_384;

type PowerChange = RouteBody<'patch', '/nodes/{node}/power'>;

interface SetOptions {
  driver?: PowerChange['driver'];
  mac?: string;
  host?: string;
  user?: string;
  pin?: string;
  set: string[];
  model: string[];
  statedModel?: boolean;
  passwordFile?: string;
  envFile?: string;
  forgetSecret?: boolean;
  automatic?: string;
}

interface SwitchOptions {
  force?: boolean;
  yes?: boolean;
  open?: boolean;
  wait: boolean;
}

const collect = (word: string, before: string[]): string[] => [...before, word];

export function registerPower(node: Command, shell: Shell): void {
  const power = node
    .command('power')
    .description('power nodes off and on, and manage their power drivers and consumption models');

  const turn = async (name: string, to: 'on' | 'off', options: SwitchOptions): Promise<void> => {
    if (options.force) {
      await shell.confirm(
        `Power off ${name} without draining it? Everything running on it stops.`,
        options.yes,
      );
    }
    const operation = await shell.api.post('/nodes/{node}/power', {
      node: name,
      body: {
        power: to,
        force: options.force ? name : undefined,
        open: to === 'on' ? options.open : undefined,
      },
    });
    const ended = await shell.ended(operation, options.wait);
    if (ended) shell.result(ended, () => `${name} is ${to}\n`);
  };

  power
    .command('off')
    .description('power off a drained node')
    .argument('<node>')
    .option('--force', 'power off even if it is not drained, which stops its work')
    .option('-y, --yes', 'do not ask for confirmation')
    .addOption(noWait())
    .action((name: string, options: SwitchOptions) => turn(name, 'off', options));

  power
    .command('on')
    .description('power on a node and wait for its agent to join')
    .argument('<node>')
    .option('--open', 'uncordon it immediately (default: when it is restored)')
    .addOption(noWait())
    .action((name: string, options: SwitchOptions) => turn(name, 'on', options));

  power
    .command('status')
    .description('show the power state of one node or all nodes')
    .argument('[node]')
    .action(async (name?: string) => {
      const { api } = shell;
      if (name !== undefined)
        return shell.result(await api.get('/nodes/{node}/power', { node: name }), renderPower);
      shell.table(await api.get('/power'), 'no nodes yet', {
        NODE: 'node',
        POWER: 'state',
        DRIVER: 'driver',
        WATTS: ({ watts, source }) => `${watts.toFixed(0)} (${source})`,
        AUTOMATIC: ({ automatic }) => (automatic ? 'yes' : 'no'),
        SINCE: ({ since }) => formatAgo(since, Date.now()),
        REASON: 'reason',
      });
    });

  power
    .command('set')
    .description("configure a node's power driver and consumption model")
    .argument('<node>')
    .addOption(new Option('--driver <name>', 'the power driver').choices([...POWER_DRIVERS]))
    .option('--mac <address>', 'wol: MAC address of the listening interface')
    .option('--host <name>', 'ipmi, redfish: host of the management controller')
    .option('--user <name>', 'ipmi, redfish: user name')
    .option('--pin <sha256>', "redfish: fingerprint of the service's certificate")
    .option(
      '--set <k=v>',
      'any driver setting; the value is JSON or plain text, and null restores its default',
      collect,
      [],
    )
    .option('--password-file <file>', "file with the driver's password (- for standard input)")
    .option('--env-file <file>', 'command: file of NAME=value lines for its environment')
    .option('--forget-secret', 'remove the password or environment')
    .option('--automatic <yes|no>', 'whether planners may power it off and on automatically')
    .option('--model <k=v>', 'idleWatts, fullWatts, offWatts, bootSeconds, restWatts, curve', collect, [])
    .option('--stated-model', 'use the default consumption model for a machine of its size')
    .action(async (name: string, options: SetOptions) => {
      const body = await changeOf(shell, options);
      shell.result(await shell.api.patch('/nodes/{node}/power', { node: name, body }), renderPower);
    });

  power
    .command('test')
    .description("read a node's power state through its driver without changing it")
    .argument('<node>')
    .action(async (name: string) => {
      const reading = await shell.api.post('/nodes/{node}/power/test', { node: name });
      shell.result(
        reading,
        ({ power: seen, watts, detail, driver, milliseconds }) =>
          `${name} is ${seen}${watts === null ? '' : `, ${watts} W`} by ${driver} in ${milliseconds} ms: ${detail}\n`,
      );
    });

  // `node power NODE on|off`, as it reads.
  power
    .command('switch', { isDefault: true, hidden: true })
    .argument('<node>')
    .argument('<on|off>')
    .option('--force', 'power off even if it is not drained')
    .option('-y, --yes', 'do not ask for confirmation')
    .option('--open', 'uncordon it immediately')
    .addOption(noWait())
    .action((name: string, to: string, options: SwitchOptions) => {
      if (to !== 'on' && to !== 'off') {
        throw usage(`"${to}" is neither on nor off`, `Write: drvs node power ${name} on`);
      }
      return turn(name, to, options);
    });
}

async function changeOf(shell: Shell, options: SetOptions): Promise<PowerChange> {
  const { mac, host, user, pin } = options;
  const named = Object.entries({ mac, host, user, pin }).filter(([, value]) => value !== undefined);
  const settings = { ...Object.fromEntries(named), ...pairs(options.set) };
  const model = pairs(options.model);
  const body: PowerChange = { driver: options.driver };
  if (Object.keys(settings).length > 0) body.settings = settings;
  if (Object.keys(model).length > 0) body.model = model;
  if (options.statedModel) body.model = null;
  if (options.forgetSecret) body.secret = null;
  if (options.passwordFile !== undefined) {
    body.secret = {
      password: (await readInputText(shell, options.passwordFile, MAX_SECRET_BYTES)).replace(/\r?\n$/, ''),
    };
  }
  if (options.envFile !== undefined)
    body.secret = { environment: lines(await readInputText(shell, options.envFile, MAX_SECRET_BYTES)) };
  if (options.automatic !== undefined) {
    if (!/^(yes|no)$/.test(options.automatic))
      throw usage('--automatic must be yes or no', 'Write --automatic no.');
    body.automatic = options.automatic === 'yes';
  }
  return body;
}

/** @throws Failure for a word without `=` */
export function pairs(words: readonly string[]): Record<string, unknown> {
  return Object.fromEntries(
    words.map((word) => {
      const at = word.indexOf('=');
      if (at < 1) throw usage(`"${word}" is not of the form k=v`, 'For instance --set port=623.');
      return [word.slice(0, at), jsonOrText(word.slice(at + 1))];
    }),
  );
}

function lines(text: string): Record<string, string> {
  return Object.fromEntries(
    text
      .split(/\r?\n/)
      .filter((line) => /^[^#=\s]+=/.test(line))
      .map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
}

function renderPower(view: NodePowerView): string {
  const { model } = view;
  return (
    renderFacts([
      ['Node', view.node],
      ['Power', view.state],
      ['Since', formatAgo(view.since, Date.now())],
      ['Until', view.deadline],
      ['Reason', view.reason || null],
      ['Failures', view.failures > 0 ? `${view.failures} in a row` : null],
      ['Driver', view.driver],
      ['Secret', view.hasSecret ? 'set' : null],
      ['Automatic power control', view.automatic ? 'yes' : 'no'],
      ['Power draw', `${view.watts} W (${view.source})`],
      [
        'Model',
        `${model.idleWatts} W idle, ${model.fullWatts} W busy, ${model.offWatts} W off (${model.origin})`,
      ],
      ['Boots in', `${model.bootSeconds} s`],
    ]) +
    renderSection('', Object.entries(view.settings), {
      SETTING: ([key]) => key,
      VALUE: ([, value]) => (typeof value === 'string' ? value : JSON.stringify(value)),
    })
  );
}
