import type { DrvmNetworkView } from '@drvs/contracts';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

type PublishedPort = DrvmNetworkView['publish'][number];

interface NetworkOptions {
  outbound?: string[] | false;
  publish?: PublishedPort[];
  unpublish?: Pick<PublishedPort, 'node' | 'port'>[];
}

export function registerNetwork(drvm: Command, shell: Shell): void {
  drvm
    .command('network')
    .description("show or change a DRVM's outbound access and published ports")
    .argument('<drvm>')
    .option(
      '--outbound <ranges>',
      'address ranges its programs may connect to, such as internet or 10.1.0.0/16',
      parseRanges,
    )
    .option('--no-outbound', 'block all outbound connections')
    .option(
      '--publish <node:port:port>',
      'forward a node port to a DRVM port, such as node1:8080:80',
      parsePublished,
    )
    .option('--unpublish <node:port>', 'stop forwarding a node port, such as node1:8080', parseUnpublished)
    .action(
      async (name: string, { outbound, publish = [], unpublish = [] }: NetworkOptions, command: Command) => {
        const { api } = shell;
        const before = await api.get('/drvms/{drvm}/network', { drvm: name });
        const isAsked = command.getOptionValueSource('outbound') === 'cli';
        const isPublishing = publish.length + unpublish.length > 0;
        if (!isAsked && !isPublishing) return shell.result(before, renderNetwork);
        const isNamed = ({ node, port }: PublishedPort) =>
          [...publish, ...unpublish].some((each) => each.node === node && each.port === port);
        const change = {
          outbound: isAsked ? outbound || [] : undefined,
          publish: isPublishing
            ? [...before.publish.filter((each) => !isNamed(each)), ...publish]
            : undefined,
        };
        shell.result(await api.patch('/drvms/{drvm}/network', { drvm: name, body: change }), renderNetwork);
      },
    );

  drvm
    .command('rotate-keys')
    .description("rotate the keys that secure traffic between a DRVM's nodes; programs keep running")
    .argument('<drvm>')
    .action(async (name: string) => {
      shell.result(await shell.api.post('/drvms/{drvm}/rotate-keys', { drvm: name }), ({ fingerprint }) =>
        renderFacts([
          ['DRVM', name],
          ['New certificate authority', fingerprint],
        ]),
      );
    });
}

export const parseRanges = (text: string): string[] => text.split(',').map((range) => range.trim());

export function parsePublished(text: string, before: PublishedPort[] = []): PublishedPort[] {
  const [, node, port, to] = /^([^:]+):(\d+):(\d+)$/.exec(text) ?? [];
  if (node === undefined)
    throw usage(`"${text}" is not a port mapping`, 'Write NODE:PORT:PORT, as node1:8080:80.');
  return [...before, { node, port: Number(port), to: Number(to) }];
}

function parseUnpublished(text: string, before: { node: string; port: number }[] = []) {
  const [, node, port] = /^([^:]+):(\d+)$/.exec(text) ?? [];
  if (node === undefined) throw usage(`"${text}" is not a published port`, 'Write NODE:PORT, as node1:8080.');
  return [...before, { node, port: Number(port) }];
}

function renderNetwork({
  drvm,
  outbound,
  tenantOutbound = [],
  publish,
  closedOn = [],
}: DrvmNetworkView): string {
  const ranges = [...outbound, ...tenantOutbound.map((range) => `${range} (department)`)];
  const facts = renderFacts([
    ['DRVM', drvm],
    ['Outbound access', ranges.join(', ') || 'its own programs only'],
  ]);
  if (publish.length === 0) return facts;
  const rows = publish.map(({ node, port, to }) => [node, String(port), String(to)]);
  const closed = closedOn.map(
    (node) =>
      `\nThe ports on ${node} are closed until ${drvm} is on it again: drvs node restore ${node}, or drvs drvm resize ${drvm} nodes=+${node}\n`,
  );
  return `${facts}\n${renderTable(['NODE', 'PORT', 'DRVM PORT'], rows)}${closed.join('')}`;
}
