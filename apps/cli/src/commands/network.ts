import type { DrvmNetworkView } from '@drvs/contracts';
import { parseSources, withSources } from '@drvs/input';
import type { Command } from 'commander';
import { usage } from '../failure.js';
import { renderFacts, renderTable } from '../output/table.js';
import type { Shell } from '../shell.js';

type PublishedPort = DrvmNetworkView['publish'][number];

type OpenPort = DrvmNetworkView['open'][number];

interface NetworkOptions {
  outbound?: string[] | false;
  address?: string;
  open?: OpenPort[];
  close?: number[];
  publish?: PublishedPort[];
  unpublish?: Pick<PublishedPort, 'node' | 'port'>[];
}

export function registerNetwork(drvm: Command, shell: Shell): void {
  drvm
    .command('network')
    .description("show or change a DRVM's outbound access, address and ports")
    .argument('<drvm>')
    .option(
      '--outbound <ranges>',
      'address ranges its programs may connect to, such as internet or 10.1.0.0/16',
      parseRanges,
    )
    .option('--no-outbound', 'block all outbound connections')
    .option(
      '--publish <node:port:port[@ranges]>',
      'forward a node port to a DRVM port, such as node1:8080:80, or for some clients node1:8080:80@10.1.0.0/16',
      parsePublished,
    )
    .option('--unpublish <node:port>', 'stop forwarding a node port, such as node1:8080', parseUnpublished)
    .option(
      '--address <address>',
      'its own address, which moves with it: auto, none or an address; a change ends its external connections',
    )
    .option(
      '--open <port[@ranges]>',
      'let clients reach a TCP and UDP port at that address, such as 443 or 5432@10.1.0.0/16',
      parseOpened,
    )
    .option('--close <port>', 'close a port at that address', (text: string, before: number[] = []) => [
      ...before,
      parseOpened(text)[0]!.port,
    ])
    .action(
      async (
        name: string,
        { outbound, publish = [], unpublish = [], address, open = [], close = [] }: NetworkOptions,
        command: Command,
      ) => {
        const { api } = shell;
        const before = await api.get('/drvms/{drvm}/network', { drvm: name });
        const isAsked = command.getOptionValueSource('outbound') === 'cli';
        const isPublishing = publish.length + unpublish.length > 0;
        const touched = [...open.map(({ port }) => port), ...close];
        if (!isAsked && !isPublishing && address === undefined && touched.length === 0)
          return shell.result(before, renderNetwork);
        const isNamed = ({ node, port }: PublishedPort) =>
          [...publish, ...unpublish].some((each) => each.node === node && each.port === port);
        const change = {
          address,
          open:
            touched.length > 0
              ? [...before.open.filter(({ port }) => !touched.includes(port)), ...open]
              : undefined,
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
  const [, node, port, to, from] = /^([^:]+):(\d+):(\d+)(?:@(.+))?$/.exec(text) ?? [];
  if (node === undefined)
    throw usage(`"${text}" is not a port mapping`, 'Write NODE:PORT:PORT, as node1:8080:80.');
  return [...before, { node, port: Number(port), to: Number(to), ...(from && { from: parseSources(from) }) }];
}

function parseOpened(text: string, before: OpenPort[] = []): OpenPort[] {
  const [, port, from] = /^(\d+)(?:@(.+))?$/.exec(text) ?? [];
  if (port === undefined)
    throw usage(`"${text}" is not a port`, 'Write PORT or PORT@RANGES, as 5432@10.1.0.0/16.');
  return [...before, { port: Number(port), from: parseSources(from) }];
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
  address,
  open = [],
}: DrvmNetworkView): string {
  const ranges = [...outbound, ...tenantOutbound.map((range) => `${range} (department)`)];
  const facts = renderFacts([
    ['DRVM', drvm],
    ['Outbound access', ranges.join(', ') || 'its own programs only'],
    ['Address', address],
    ['Open ports', address && (open.map(({ port, from }) => withSources(port, from)).join(' ') || 'none')],
  ]);
  if (publish.length === 0) return facts;
  const rows = publish.map(({ node, port, to, from }) => [node, String(port), withSources(to, from)]);
  const closed = closedOn.map(
    (node) =>
      `\nThe ports on ${node} are closed until ${drvm} is on it again: drvs node restore ${node}, or drvs drvm resize ${drvm} nodes=+${node}\n`,
  );
  return `${facts}\n${renderTable(['NODE', 'PORT', 'DRVM PORT'], rows)}${closed.join('')}`;
}
