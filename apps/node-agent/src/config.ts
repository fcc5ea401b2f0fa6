import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { DrvsError, GivenDevice, parseFingerprint, parseJoinToken, valueOr } from '@drvs/contracts';
import { decodeText, SettingsError, SettingsFile } from '@drvs/input/files';
import { z } from 'zod';
import type { DeclaredDevice } from './inventory/devices.js';
import type { PortRange } from './supervisor/ports.js';

/**
 * The agent's settings. Flags (`--offer-cpu 2` is DRVS_OFFER_CPU=2) win over environment variables, and those over the
 * file that DRVS_AGENT_CONFIG names. Parsed once.
 */
const Words = z
  .string()
  .min(1)
  .max(4_096)
  .transform((text) => text.trim().split(/\s+/));

/** A command that runs as the agent's user. It is not looked up in a PATH. */
const SiteCommand = Words.refine(([program]) => program?.startsWith('/'), 'must begin with an absolute path');

/** By the name that programs will see. */
const Declared = GivenDevice.pick({ name: true, path: true });

const Settings = z.object({
  DRVS_API_URL: z
    .url({ protocol: /^https?$/, error: 'must be a URL that begins with http:// or https://' })
    .transform((url) => url.replace(/\/+$/, '')),
  DRVS_NODE_NAME: z
    .string()
    .regex(
      /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/,
      'must be at most 63 lower-case letters, digits and inner hyphens',
    ),
  DRVS_DATA: z.string().min(1),
  DRVS_ENROL_TOKEN: z
    .string()
    .min(1)
    .refine((token) => parseJoinToken(token) !== null, 'the fingerprint after its dot is cut off or damaged')
    .optional(),
  /** In place of the fingerprint from the join token; `none` trusts the system's authorities instead. */
  DRVS_API_FINGERPRINT: z
    .string()
    .transform((text) => parseFingerprint(text) ?? text)
    .refine(
      (text) => text === 'none' || parseFingerprint(text),
      'must be none, or as `drvs authority` prints it',
    )
    .optional(),
  DRVS_OFFER_CPU: z.coerce.number().min(0.05).max(10_000).optional(),
  DRVS_OFFER_MEMORY_MIB: z.coerce.number().int().min(192).optional(),
  DRVS_OFFER_DISK_GIB: z.coerce.number().int().min(0).optional(),
  DRVS_OFFER_POOL_GIB: z.coerce.number().int().min(0).max(1_000_000_000).optional(),
  DRVS_OFFER_NETWORK_MBPS: z.coerce.number().int().min(0).optional(),
  DRVS_HOST: z.string().min(1).default('127.0.0.1'),
  DRVS_PORTS: z
    .string()
    .regex(/^\d+-\d+$/, 'must be FIRST-LAST, for instance 20000-29999')
    .default('20000-29999')
    .transform((text): PortRange => {
      const [first, last] = text.split('-').map(Number) as [number, number];
      return { first, last };
    })
    .refine(
      ({ first, last }) => first >= 1024 && last <= 65_535 && first <= last,
      'is not a range within 1024-65535',
    ),
  /** Words of the command that switches this host off; without it the agent refuses to. */
  DRVS_SHUTDOWN: Words.optional(),
  /** Reboots this host for a maintenance; without it the agent refuses to. */
  DRVS_REBOOT: SiteCommand.optional(),
  /** A file whose content changes with each boot. A relative path is in the data folder. */
  DRVS_BOOT_ID_FILE: z.string().min(1).optional(),
  /** The container image sets it, since its /usr is not the host's. */
  DRVS_CONTAINERIZED: z.enum(['on', 'off']).default('off'),
  /** Words of a command that prints the watts drawn now. */
  DRVS_WATTS: Words.optional(),
  /** Where the kernel reports the processor's energy use. */
  DRVS_POWERCAP: z.string().min(1).default('/sys/class/powercap'),
  /** Character devices, FIFOs, disks, images and folders that are offered besides those found: NAME=PATH, with spaces between. */
  DRVS_DEVICES: Words.transform((words, context): DeclaredDevice[] =>
    words.map((word) => {
      const [, name, path] = /^([^=]*)=(\/.+)$/.exec(word) ?? [];
      const device = Declared.safeParse({ name, path });
      if (device.success) return device.data;
      context.addIssue({ code: 'custom', message: `${word} is not NAME=/PATH` });
      return z.NEVER;
    }),
  ).optional(),
  /** The folders of CDI files, with spaces between. */
  DRVS_CDI: Words.optional(),
  /** A folder on the node's own disk for the scratch disks of jobs. */
  DRVS_SCRATCH: z.string().startsWith('/').optional(),
  /** Where the storage pool is mounted. */
  DRVS_POOL: z.string().startsWith('/', 'must be an absolute path').optional(),
  /** A program that gives a folder of the pool a quota. */
  DRVS_POOL_QUOTA_COMMAND: z.string().startsWith('/', 'must be an absolute path').optional(),
  /** Checks the node every minute, such as NHC. */
  DRVS_HEALTH_COMMAND: SiteCommand.optional(),
  /** These run before and after each job on the node. */
  DRVS_PROLOG: SiteCommand.optional(),
  DRVS_EPILOG: SiteCommand.optional(),
  /** Lets native programs use Intel AMX, which pins them. */
  DRVS_AMX: z.enum(['on', 'off']).default('off'),
  /** Saves the programs before SIGUSR2 stops the containers. */
  DRVS_SUSPEND_AT_STOP: z.enum(['on', 'off']).default('off'),
  /** QEMU's CPU model for new guests. */
  DRVS_GUEST_CPU: z
    .string()
    .regex(/^[\w.,+=-]+$/, 'must be a CPU model of QEMU, such as Skylake-Server')
    .optional(),
  DRVS_LOG_LEVEL: z.enum(['trace', 'debug', 'info', 'warn', 'error']).default('info'),
});

export interface AgentConfig {
  apiUrl: string;
  apiFingerprint: string | undefined;
  nodeName: string;
  data: string;
  enrolToken: string | undefined;
  /** Undefined: all of the host less a reserve. */
  offer: {
    cpu: number | undefined;
    memoryMiB: number | undefined;
    diskGiB: number | undefined;
    networkMbps: number | undefined;
  };
  host: string;
  ports: PortRange;
  shutdown: readonly string[] | undefined;
  reboot?: readonly string[];
  bootIdFile?: string;
  isContainerized?: boolean;
  watts: readonly string[] | undefined;
  powercap: string;
  devices: readonly DeclaredDevice[];
  pool: string | undefined;
  /** Undefined: the size of the pool's file system. */
  poolGiB?: number;
  cdiFolders?: readonly string[];
  scratchFolder?: string;
  quotaCommand?: string;
  healthCommand?: readonly string[];
  prolog?: readonly string[];
  epilog?: readonly string[];
  allowsAmx?: boolean;
  suspendsAtStop?: boolean;
  guestCpu?: string;
  logLevel: string;
  command: Command;
}

const COMMANDS = ['run', 'stop-containers', 'check', 'join'] as const;
type Command = (typeof COMMANDS)[number];

/** Values as typed, by the name of their variable. */
export type GivenSettings = Readonly<Record<string, string>>;

export const NAMES = Object.keys(Settings.shape);
const flagOf = (name: string): string =>
  name
    .replace(/^DRVS_/, '')
    .toLowerCase()
    .replaceAll('_', '-');

export const USAGE = `drvs-agent COMMAND [--FLAG VALUE …], or node apps/node-agent/dist/main.js …

  join URL TOKEN    enrol this machine, save its settings, and start drvs-agent.service
  check             check the settings
  run               supervise this node
  stop-containers   stop the containers that an agent left running; the next agent starts them again
  init-pool FOLDER  make a mounted folder a storage pool, once for all nodes
  fetch-programs    fetch runc and CRIU now, into a folder that can be copied to nodes without a mirror;
                    followed by vm, also QEMU, OVMF, conntrack and the default image of guests

${NAMES.map((name) => `  --${flagOf(name).padEnd(20)} ${name}`).join('\n')}
`;

/** @throws DrvsError InvalidInput */
export function parseCommand(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
): { command: Command; given: GivenSettings } {
  let flags: Record<string, string | undefined>;
  let words: string[];
  try {
    const parsed = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: Object.fromEntries(NAMES.map((name) => [flagOf(name), { type: 'string' as const }])),
    });
    flags = parsed.values as Record<string, string | undefined>;
    words = parsed.positionals;
  } catch (error) {
    throw new DrvsError('InvalidInput', (error as Error).message, { hint: USAGE });
  }
  const [word = 'run', url, token] = words;
  const command = COMMANDS.find((name) => name === word);
  if (command === 'join') {
    if (words.length !== 3 || !url || !token) {
      throw new DrvsError('InvalidInput', 'join takes the URL of the cluster and a token', {
        hint: 'Copy the line from "Add a node" in the portal, or from `drvs node enroll-token`.',
      });
    }
    flags = { ...flags, 'api-url': url, 'enrol-token': token };
  } else if (command === undefined || words.length > 1) {
    throw new DrvsError('InvalidInput', `there is no command ${words.join(' ')}`, { hint: USAGE });
  }
  const given = NAMES.map((name) => [name, flags[flagOf(name)] ?? (environment[name] || undefined)]);
  return { command, given: Object.fromEntries(given.filter(([, value]) => value !== undefined)) };
}

/** @throws SettingsError */
export const readSettingsFile = ({ DRVS_AGENT_CONFIG: path }: NodeJS.ProcessEnv): SettingsFile | null =>
  path ? SettingsFile.read(path, readFileSync, NAMES) : null;

/** @throws DrvsError InvalidInput that names the setting, or SettingsError that names its line */
export function parseConfig(args: readonly string[], environment: NodeJS.ProcessEnv): AgentConfig {
  const { command, given } = parseCommand(args, environment);
  try {
    return configOf(command, given, readSettingsFile(environment));
  } catch (error) {
    const path = environment.DRVS_AGENT_CONFIG;
    if (command !== 'stop-containers' || !(error instanceof SettingsError) || !path) throw error;
    // A wrong line must not leave containers running after a shutdown or the package's removal.
    console.error(`ignored: ${error.message}`);
    return configOf(command, { ...validSettingsIn(path), ...given }, null);
  }
}

function validSettingsIn(path: string): GivenSettings {
  const schemas: Record<string, z.ZodType> = Settings.shape;
  const bytes = readFileSync(path);
  const settings = valueOr(() => decodeText(bytes), bytes.toString())
    .split(/[\r\n]/)
    .flatMap((line) => valueOr(() => Object.entries(new SettingsFile(path, line, NAMES).values), []));
  return Object.fromEntries(settings.filter(([name, value]) => schemas[name]?.safeParse(value).success));
}

export function configOf(command: Command, given: GivenSettings, file: SettingsFile | null): AgentConfig {
  const values: GivenSettings = { ...file?.values, ...given };
  const result = Settings.safeParse({ DRVS_NODE_NAME: hostname().split('.')[0]?.toLowerCase(), ...values });
  if (!result.success) {
    const issue = result.error.issues[0] as z.core.$ZodIssue;
    const name = String(issue.path[0]);
    if (file && name === 'DRVS_API_URL' && !(name in values)) {
      throw new DrvsError('InvalidInput', `${file.path}: DRVS_API_URL is not set`, {
        field: name,
        hint: 'Join a cluster: run the line from "Add a node" in its portal.',
      });
    }
    if (file && !(name in given)) throw file.reject(name, issue);
    throw new DrvsError('InvalidInput', `${name} (--${flagOf(name)}) is invalid: ${issue.message}`, {
      field: name,
      hint: USAGE,
    });
  }
  const settings = result.data;
  return {
    apiUrl: settings.DRVS_API_URL,
    apiFingerprint: settings.DRVS_API_FINGERPRINT,
    nodeName: settings.DRVS_NODE_NAME,
    data: settings.DRVS_DATA,
    enrolToken: settings.DRVS_ENROL_TOKEN,
    offer: {
      cpu: settings.DRVS_OFFER_CPU,
      memoryMiB: settings.DRVS_OFFER_MEMORY_MIB,
      diskGiB: settings.DRVS_OFFER_DISK_GIB,
      networkMbps: settings.DRVS_OFFER_NETWORK_MBPS,
    },
    host: settings.DRVS_HOST,
    ports: settings.DRVS_PORTS,
    shutdown: settings.DRVS_SHUTDOWN,
    reboot: settings.DRVS_REBOOT,
    bootIdFile: settings.DRVS_BOOT_ID_FILE && resolve(settings.DRVS_DATA, settings.DRVS_BOOT_ID_FILE),
    isContainerized: settings.DRVS_CONTAINERIZED === 'on',
    watts: settings.DRVS_WATTS,
    powercap: settings.DRVS_POWERCAP,
    devices: settings.DRVS_DEVICES ?? [],
    poolGiB: settings.DRVS_OFFER_POOL_GIB,
    cdiFolders: settings.DRVS_CDI,
    scratchFolder: settings.DRVS_SCRATCH,
    quotaCommand: settings.DRVS_POOL_QUOTA_COMMAND,
    healthCommand: settings.DRVS_HEALTH_COMMAND,
    prolog: settings.DRVS_PROLOG,
    epilog: settings.DRVS_EPILOG,
    pool: settings.DRVS_POOL && resolve(settings.DRVS_POOL),
    guestCpu: settings.DRVS_GUEST_CPU,
    allowsAmx: settings.DRVS_AMX === 'on',
    suspendsAtStop: settings.DRVS_SUSPEND_AT_STOP === 'on',
    logLevel: settings.DRVS_LOG_LEVEL,
    command,
  };
}
