/**
 * `drvs-agent join URL TOKEN`. Everything that can be checked is checked before the token is spent, and nothing is
 * written until then. After that the node has its credential, so running the command again completes what is left.
 */

import { accessSync, constants, existsSync, mkdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DrvsError, describeKind, type NodeInventory } from '@drvs/contracts';
import { Deadline } from '@drvs/drvmm-core/async';
import { writeDurably } from '@drvs/drvmm-core/storage';
import type { SettingsFile } from '@drvs/input/files';
import { type ApiAddress, apiAddress } from '../channel/api-address.js';
import { type AgentConfig, configOf, type GivenSettings, readSettingsFile } from '../config.js';
import { type Credential, readCredential, readKinds, writeCredential } from '../data-folder.js';
import { discoverHost, offeredShare } from '../inventory/discover.js';
import { diskBytes } from '../supervisor/drvm-store.js';
import { AGENT_VERSION } from '../version.js';
import { agentUnit } from './agent-unit.js';
import { enrol, enrolmentStatus, reasonOf } from './enrol.js';
import { addressTowards, requireOwnAddress } from './own-address.js';

/** An agent tries its programs before it connects. */
const CONNECTED_WITHIN_MS = 300_000;
const POLL_MS = 500;
const FINISH_HINT = 'Its credential is saved: correct the cause, and run the same command again.';

/**
 * @param given by flags and environment variables, with the URL and the token
 * @returns the message for the operator
 */
export async function joinCluster(given: GivenSettings, environment: NodeJS.ProcessEnv): Promise<string> {
  const file = readSettingsFile(environment);
  if (file === null) {
    throw new DrvsError('StateConflict', 'join needs the Debian package drvs-agent', {
      hint: 'Without it, start the agent with DRVS_API_URL and DRVS_ENROL_TOKEN (docs/operating/without-packages.md).',
    });
  }
  const first = configOf('join', given, file);
  const data = resolve(first.data);
  for (const path of [dirname(realpathSync(file.path)), data]) requireWritable(path);
  await agentUnit.requireInstalled();
  const kept = readCredential(data);
  const api = apiAddress(first, kept?.fingerprint);
  // The first request proves the server, also where there is no credential to ask about.
  const isMember = (await reaching(api, enrolmentStatus(api, kept?.credential ?? ''))).isEnrolled;

  const chosen = { ...file.values, ...given };
  // Another address would restart the containers of a node that was set up by hand.
  const isSetUp = isMember && file.values.DRVS_API_URL !== undefined;
  const settings = {
    ...given,
    DRVS_API_URL: first.apiUrl,
    DRVS_DATA: data,
    DRVS_NODE_NAME: chosen.DRVS_NODE_NAME ?? kept?.nodeName ?? first.nodeName,
    DRVS_HOST: chosen.DRVS_HOST ?? (isSetUp ? first.host : await addressTowards(first.apiUrl)),
  };
  const config = configOf('join', settings, file);
  if (kept) requireSameNode(kept, config, isMember ? undefined : file.values.DRVS_API_URL);
  await requireOwnAddress(config.host);
  const inventory = await firstInventory(config);
  const text = textWithoutToken(file, settings);

  const credential = {
    ...(kept && isMember ? kept : await enrolNode(api, config, inventory)),
    fingerprint: api.fingerprint ?? undefined,
  };
  const isChanged = !isMember || credential.fingerprint !== kept?.fingerprint || text !== file.textWith({});
  if (isChanged) save(credential, data, file.path, text);
  await agentUnit.enableAndStart(isChanged, FINISH_HINT);
  await untilConnected(api, credential);
  const { nodeName, host, ports } = config;
  return [
    `${nodeName} ${isMember ? 'is already a node of' : 'has joined'} ${api.url}`,
    `Other nodes reach it at ${host}, ports ${ports.first}-${ports.last} (TCP and UDP). Its settings are in ${file.path}.`,
    ...(isMember && isChanged ? ['They have changed, so its agent was restarted.'] : []),
    ...readKinds(data).map((each) => `${each.kind}: ${describeKind(each)}`),
  ].join('\n');
}

const nearestExisting = (path: string): string => (existsSync(path) ? path : nearestExisting(dirname(path)));

function requireWritable(folder: string): void {
  try {
    accessSync(`${nearestExisting(folder)}/.`, constants.W_OK);
  } catch (error) {
    throw new DrvsError('NotAllowed', `${folder} cannot be written: ${(error as Error).message}`, {
      hint: process.getuid?.() === 0 ? 'Name a folder on a writable disk.' : 'Run the command with sudo.',
    });
  }
}

/** @param formerUrl of the cluster that the node belongs to, if this one does not know it */
function requireSameNode(kept: Credential, config: AgentConfig, formerUrl: string | undefined): void {
  const { data, nodeName, apiUrl } = config;
  const startAnew = `run \`systemctl stop drvs-containers\` and move ${data} away; it holds the files of the node's DRVMs.`;
  if (formerUrl !== undefined && formerUrl.replace(/\/+$/, '') !== apiUrl) {
    throw new DrvsError('StateConflict', `this machine is the node ${kept.nodeName} of ${formerUrl}`, {
      hint: `If that cluster has a new address, change DRVS_API_URL first. To join another cluster, ${startAnew}`,
    });
  }
  if (kept.nodeName !== nodeName) {
    throw new DrvsError('StateConflict', `this machine is the node ${kept.nodeName}, not ${nodeName}`, {
      hint: `Keep that name. To join under another, ${startAnew}`,
    });
  }
}

/** The agent reports what it enforces when it connects; finding that out here would change the host's control groups. */
async function firstInventory({ data, devices, offer }: AgentConfig): Promise<NodeInventory> {
  const host = discoverHost(nearestExisting(data), devices);
  const { notes: _notes, diskFreeGiB: _free, ...facts } = host;
  return {
    ...facts,
    traits: [],
    offered: offeredShare(host, offer, await diskBytes(join(data, 'drvms'))),
    enforcement: { cpu: 'fuel-only', memory: 'kernel-only', namespaces: [], user: 'shared-uid', notes: [] },
    agentVersion: AGENT_VERSION,
  };
}

/** The token is not kept, and an older one must go: its fingerprint would win over the new credential's. */
function textWithoutToken(
  file: SettingsFile,
  { DRVS_ENROL_TOKEN: _token, ...settings }: GivenSettings,
): string {
  return file.textWith({ ...settings, ...(file.values.DRVS_ENROL_TOKEN && { DRVS_ENROL_TOKEN: '' }) });
}

async function enrolNode(
  api: ApiAddress,
  config: AgentConfig,
  inventory: NodeInventory,
): Promise<Credential> {
  const { enrolToken = '', nodeName } = config;
  const response = await reaching(api, enrol(api, enrolToken, nodeName, inventory));
  return { ...response, nodeName };
}

/** Gives a failure to reach the API its cause and a remedy. */
async function reaching<T>({ url }: ApiAddress, request: Promise<T>): Promise<T> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof DrvsError) throw error;
    throw new DrvsError('Timeout', `${url} does not respond as a DRVS server: ${reasonOf(error)}`, {
      hint: 'Check the address, that the server runs, and that this machine can reach its port. Nothing was changed.',
    });
  }
}

/** An agent without root owns the data folder, and reads the configuration through its group. */
function save(credential: Credential, data: string, path: string, text: string): void {
  mkdirSync(data, { recursive: true, mode: 0o711 });
  writeCredential(data, credential);
  const { mode, uid, gid } = statSync(path);
  writeDurably(realpathSync(path), text, { mode: mode & 0o777, owner: { uid, gid } });
}

/** Waits for a heartbeat that is newer than the agent's start. */
async function untilConnected(api: ApiAddress, { credential, nodeName }: Credential): Promise<void> {
  const deadline = new Deadline(CONNECTED_WITHIN_MS);
  let before: string | null | undefined;
  while (!deadline.hasPassed && (await agentUnit.isActive())) {
    // The API may be restarting.
    const status = await enrolmentStatus(api, credential).catch(() => undefined);
    if (before === undefined) before = status?.lastSeenAt;
    else if (status?.lastSeenAt && status.lastSeenAt !== before) return;
    await sleep(POLL_MS);
  }
  throw new DrvsError('StateConflict', `${nodeName} is enrolled, but its agent has not connected`, {
    hint: `See \`journalctl -u drvs-agent\`. ${FINISH_HINT}`,
  });
}
