import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { DrvsError, isLoopback } from '@drvs/contracts';
import { SettingsError, SettingsFile } from '@drvs/input/files';
import { z } from 'zod';
import { ApplicationsUrl } from './applications-url.js';

const port = z.coerce.number().int().min(0).max(65_535);
const address = z.url({ protocol: /^https?$/, error: 'must be a URL that begins with http:// or https://' });
const listOf = (item: z.ZodType<string, string>) =>
  z
    .string()
    .transform((text) => text.split(/[\s,]+/).filter(Boolean))
    .pipe(z.array(item).max(100))
    .default([]);

/** The environment of the API process; parsed once, at start. An empty variable is one that is not set. */
const Environment = z.object({
  /** PostgreSQL from 15 on. */
  DATABASE_URL: z.url({
    protocol: /^postgres(ql)?$/,
    error: 'must be a URL such as postgresql://USER:PASSWORD@HOST/DATABASE',
  }),
  /** With it, jobs go over Redis; without it, over the same PostgreSQL. */
  REDIS_URL: z.url({ protocol: /^rediss?$/, error: 'must be a URL such as redis://HOST:6379' }).optional(),
  PORT: port.default(3000),
  HOST: z.string().default('127.0.0.1'),
  /** Where the API accepts the direct links of nodes, on HOST; by default any free port. */
  DRVS_LINK_PORT: port.default(0),
  /** SSH into DRVMs, on HOST. Without it there is none. */
  DRVS_SSH_PORT: port.optional(),
  /** `process`: a gateway process serves SSH. Otherwise the API runs the gateway's code itself. */
  DRVS_GATEWAY: z.enum(['api', 'process']).default('api'),
  /** Where the gateway process serves applications, on HOST. Without it the API serves them. */
  DRVS_GATEWAY_PORT: port.optional(),
  /** Where the gateway process accepts the direct links of DRVMs; by default any free port. */
  DRVS_GATEWAY_LINK_PORT: port.default(0),
  /** The origins of applications. Without it they work only in a browser on the API's own machine. */
  DRVS_APPLICATIONS_URL: ApplicationsUrl.optional(),
  /** `on` serves HTTPS with a certificate of the cluster's own authority. It is the default unless HOST is loopback. */
  DRVS_TLS: z.enum(['on', 'off']).optional(),
  /** The site's certificate, followed by its chain, and its key: PEM files. They turn TLS on. */
  DRVS_TLS_CERT: z.string().optional(),
  DRVS_TLS_KEY: z.string().optional(),
  /** For the cluster's own certificate, besides the name and the addresses of this host. */
  DRVS_TLS_NAMES: listOf(z.union([z.ipv4(), z.ipv6(), z.hostname()], 'a host name or an IP address')),
  /** With TLS on: networks from which plain HTTP is accepted all the same. */
  DRVS_PLAIN_HTTP_FROM: listOf(z.union([z.cidrv4(), z.cidrv6()], 'a network such as 10.0.0.0/24')),
  /** With several servers: their names, with this one's first. */
  DRVS_SERVERS: listOf(z.string().min(1)),
  /** Where the portal's server listens; what is not the API's is handed on to it. */
  PORTAL_URL: address.optional(),
  /** Below which a reverse proxy shows DRVS, such as /drvs. The portal has to be built for the same. */
  DRVS_BASE_PATH: z
    .string()
    .regex(/^(\/[\w.~-]+)+$/, 'must be a path such as /drvs, without a trailing slash')
    .optional(),
  /** The data folder; the default is for a start by hand. */
  DRVS_DATA: z.string().default(join(homedir(), '.local/share/drvs/api')),
  /** 32 bytes that seal the keys kept in the database; made at the first start. */
  DRVS_SECRET_FILE: z.string().optional(),
  /** Written at the first start: the first administrator, a token, enrolment tokens. */
  DRVS_BOOTSTRAP_FILE: z.string().optional(),
  DRVS_BOOTSTRAP_NODES: z.coerce.number().int().min(0).max(1000).default(0),
  /** Comma-separated nodes that run no container, whatever the database last recorded. Only an upgrade reads it. */
  DRVS_STOPPED_NODES: z.string().optional(),
  /** Connections to the database at most. */
  DRVS_DATABASE_POOL: z.coerce.number().int().min(2).max(500).default(20),
  /** How long the use of CPU by processes is measured before a plan. */
  DRVS_MEASURE_MS: z.coerce.number().int().min(10).max(60_000).default(1_000),
  /** `true` behind a reverse proxy that sets X-Forwarded-For and X-Forwarded-Proto; behind several, their number. */
  DRVS_TRUST_PROXY: z
    .string()
    .regex(/^(true|false|[1-9])$/, 'must be true, false or the number of proxies')
    .default('false'),
  /** Where the supervisor of a stack on this machine takes orders to stop and start its agents. */
  DRVS_LOCAL_POWER: z.string().max(107).optional(),
  /** The backup repository, until another is set; `backups` in the data folder by default. */
  DRVS_BACKUP_FOLDER: z.string().optional(),
  DRVS_RESTIC: z.string().default('restic'),
  /** The folder of pg_dump and psql, when they are not in PATH. */
  DRVS_POSTGRES_BIN: z.string().optional(),
  LOG_LEVEL: z.enum(['fatal', 'error', 'warn', 'info', 'debug', 'trace', 'silent']).default('info'),
});

export interface SiteFiles {
  certificateFile: string;
  keyFile: string;
}

export interface TlsConfig {
  site: SiteFiles | null;
  names: readonly string[];
  plainFrom: readonly string[];
}

export interface Config {
  databaseUrl: string;
  redisUrl: string | null;
  port: number;
  host: string;
  linkPort: number;
  sshPort?: number;
  /** Absent where the API runs the gateway's code itself. */
  gateway?: { port?: number; linkPort: number };
  applicationsUrl?: ApplicationsUrl;
  tls: TlsConfig | null;
  portalUrl: string | null;
  /** Empty at the root of its host. */
  basePath: string;
  dataFolder: string;
  secretFile: string;
  bootstrapFile: string | null;
  bootstrapNodes: number;
  stoppedNodes: string[];
  databasePool: number;
  measureMs: number;
  trustProxy: boolean;
  /** This server's name and then the others'. Empty with one server. */
  servers: string[];
  /** Entries of X-Forwarded-For before those of the proxies are the client's own claim. */
  proxyCount: number;
  localPowerSocket: string | null;
  backupFolder: string;
  restic: string;
  postgresBin: string | null;
  logLevel: string;
  version: string;
}

export const CONFIG = Symbol('Config');

const manifest = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8')) as {
  version: string;
};

const Settings = Environment.superRefine(({ DRVS_TLS, DRVS_TLS_CERT, DRVS_TLS_KEY }, context) => {
  const reject = (name: string, message: string) =>
    context.addIssue({ code: 'custom', path: [name], message });
  if (DRVS_TLS_CERT && !DRVS_TLS_KEY) reject('DRVS_TLS_CERT', 'must be set together with DRVS_TLS_KEY');
  if (DRVS_TLS_KEY && !DRVS_TLS_CERT) reject('DRVS_TLS_KEY', 'must be set together with DRVS_TLS_CERT');
  if (DRVS_TLS_CERT && DRVS_TLS === 'off') reject('DRVS_TLS', 'must not be off when DRVS_TLS_CERT is set');
});

export const SETTING_NAMES = Object.keys(Environment.shape);

/** The environment over the file that DRVS_SERVER_CONFIG names. */
function parseSettings(environment: Record<string, string | undefined>): z.infer<typeof Environment> {
  const given = Object.fromEntries(Object.entries(environment).filter(([, value]) => value));
  const path = given.DRVS_SERVER_CONFIG;
  const file = path === undefined ? null : SettingsFile.read(path, readFileSync, SETTING_NAMES);
  const parsed = Settings.safeParse({ ...file?.values, ...given });
  if (parsed.success) return parsed.data;
  const inFile = parsed.error.issues.find((issue) => !(String(issue.path[0]) in given));
  if (file && inFile) throw file.reject(String(inFile.path[0]), inFile);
  const faults = parsed.error.issues.map((issue) => `${issue.path.join('.')}: ${issue.message}`);
  throw new DrvsError('InvalidInput', `the environment is invalid: ${faults.join('; ')}`, {
    hint: 'Correct these variables and start again.',
    details: { faults },
  });
}

/** @throws DrvsError InvalidInput naming the line of the file, or each variable, that is missing or malformed. */
export function readConfig(environment: Record<string, string | undefined>): Config {
  try {
    return configOf(parseSettings(environment));
  } catch (error) {
    if (!(error instanceof SettingsError)) throw error;
    throw new DrvsError('InvalidInput', error.message, { hint: error.hint });
  }
}

function configOf(env: z.infer<typeof Environment>): Config {
  const tls = tlsOf(env);
  return {
    databaseUrl: withSystemAuthorities(env.DATABASE_URL),
    redisUrl: env.REDIS_URL ?? null,
    port: env.PORT,
    linkPort: env.DRVS_LINK_PORT,
    sshPort: env.DRVS_SSH_PORT,
    gateway:
      env.DRVS_GATEWAY === 'process'
        ? { port: env.DRVS_GATEWAY_PORT, linkPort: env.DRVS_GATEWAY_LINK_PORT }
        : undefined,
    applicationsUrl: env.DRVS_APPLICATIONS_URL,
    // For `localhost`, Fastify would open a second server, without TLS.
    host: tls !== null && env.HOST === 'localhost' ? '127.0.0.1' : env.HOST,
    tls,
    portalUrl: env.PORTAL_URL ?? null,
    basePath: env.DRVS_BASE_PATH ?? '',
    dataFolder: env.DRVS_DATA,
    secretFile: env.DRVS_SECRET_FILE ?? join(env.DRVS_DATA, 'secret'),
    bootstrapFile: env.DRVS_BOOTSTRAP_FILE ?? null,
    bootstrapNodes: env.DRVS_BOOTSTRAP_NODES,
    stoppedNodes: env.DRVS_STOPPED_NODES?.split(',').map((name) => name.trim()) ?? [],
    databasePool: env.DRVS_DATABASE_POOL,
    measureMs: env.DRVS_MEASURE_MS,
    trustProxy: env.DRVS_TRUST_PROXY !== 'false',
    servers: env.DRVS_SERVERS,
    proxyCount: Number(env.DRVS_TRUST_PROXY) || 1,
    localPowerSocket: env.DRVS_LOCAL_POWER ?? null,
    backupFolder: resolve(env.DRVS_BACKUP_FOLDER ?? join(env.DRVS_DATA, 'backups')),
    restic: env.DRVS_RESTIC,
    postgresBin: env.DRVS_POSTGRES_BIN ?? null,
    logLevel: env.LOG_LEVEL,
    version: manifest.version,
  };
}

function tlsOf(env: z.infer<typeof Environment>): TlsConfig | null {
  const { DRVS_TLS_CERT: certificateFile, DRVS_TLS_KEY: keyFile } = env;
  const mode = env.DRVS_TLS ?? (isLoopback(env.HOST) ? 'off' : 'on');
  const site = certificateFile && keyFile ? { certificateFile, keyFile } : null;
  if (site === null && mode !== 'on') return null;
  return { site, names: env.DRVS_TLS_NAMES, plainFrom: env.DRVS_PLAIN_HTTP_FROM };
}

const LOOPBACK_OF: Record<string, string> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

/** Where another process of this machine reaches the API. */
export function localApiUrl({ host, port }: Config): string {
  const address = LOOPBACK_OF[host] ?? host;
  return `http://${address.includes(':') ? `[${address}]` : address}:${port}`;
}

/** node-postgres would open libpq's `sslrootcert=system` as a file. Without the parameter, it trusts the system's authorities. */
function withSystemAuthorities(databaseUrl: string): string {
  const url = new URL(databaseUrl);
  if (url.searchParams.get('sslrootcert') !== 'system') return databaseUrl;
  url.searchParams.delete('sslrootcert');
  url.searchParams.set('sslmode', 'verify-full');
  return url.href;
}
