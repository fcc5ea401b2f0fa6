import { ChannelName, ROLES, SiteApplication } from '@drvs/contracts';
import { z } from 'zod';
import { AddressRange } from './address-range.js';
import { BackupSchedule, RepositorySetting } from './backup-settings.js';

/** A token bucket: so many requests a second on average, so many at once. */
const Rate = z.strictObject({
  perSecond: z.number().positive().max(1_000_000),
  burst: z.int().min(1).max(10_000_000),
});
export type Rate = z.infer<typeof Rate>;

/** Tokens over the network in the open are nobody's wish but a test's. */
const isSafeIssuer = (text: string): boolean => {
  const { protocol, hostname } = new URL(text);
  return protocol === 'https:' || (protocol === 'http:' && ['127.0.0.1', 'localhost'].includes(hostname));
};

const Smtp = z
  .strictObject({
    host: z.string().min(1).max(255),
    port: z.int().min(1).max(65_535).default(587),
    /** TLS from the first byte (port 465); without it STARTTLS is used where the server offers it. */
    secure: z.boolean().default(false),
    /** Refuse to send over a connection that STARTTLS does not protect. */
    requireTls: z.boolean().default(false),
    user: z.string().max(255).optional(),
    password: z.string().max(1000).optional(),
    /** With these, `user` signs in by OAuth 2.0 client credentials (XOAUTH2) instead of a password. */
    tokenUrl: z
      .url()
      .max(500)
      .refine((url) => URL.canParse(url) && isSafeIssuer(url), 'the URL must use https')
      .optional(),
    clientId: z.string().min(1).max(500).optional(),
    clientSecret: z.string().min(1).max(1000).optional(),
    scope: z.string().min(1).max(500).optional(),
    from: z.string().min(3).max(320),
  })
  .refine(
    ({ user, tokenUrl, clientId, clientSecret }) =>
      (tokenUrl ?? clientId ?? clientSecret) === undefined ||
      Boolean(user && tokenUrl && clientId && clientSecret),
    'OAuth needs user, tokenUrl, clientId and clientSecret',
  );
export type Smtp = z.infer<typeof Smtp>;

const GroupRule = z
  .strictObject({
    group: z.string().min(1).max(500),
    role: z.enum(ROLES),
    tenant: z.string().min(1).max(100).nullable().default(null),
  })
  .refine(
    ({ role, tenant }) => role === 'auditor' || (role === 'supra-admin') === (tenant === null),
    'a member or tenant-admin needs a department, and a supra-admin has none',
  );
export type GroupRule = z.infer<typeof GroupRule>;
const IdentityProvider = z.strictObject({
  issuer: z.url().max(500).refine(isSafeIssuer, 'the issuer must use https'),
  clientId: z.string().min(1).max(500),
  clientSecret: z.string().max(1000).optional(),
  /** How the secret is sent; `auto` goes by what the provider says it supports. */
  clientAuth: z.enum(['auto', 'client_secret_basic', 'client_secret_post']).default('auto'),
  /** Requested besides `openid profile email`, separated by spaces. */
  scopes: z.string().max(500).default(''),
  /** A dotted path reaches into a nested claim, such as Keycloak's `realm_access.roles`. */
  groupsClaim: z.string().min(1).max(200).default('groups'),
  /** The first rule for one of the person's groups gives the role and department. */
  groups: z.array(GroupRule).max(500).default([]),
  /** On the button of the sign-in page. */
  label: z.string().min(1).max(60),
  /** The claim that holds the name by which DRVS knows a person. */
  claim: z.string().min(1).max(100).default('preferred_username'),
  /** Whoever is not known yet becomes a member of this department; null: is refused. */
  newcomersTo: z.string().max(100).nullable().default(null),
});
export type IdentityProvider = z.infer<typeof IdentityProvider>;

const LdapAttribute = z.string().regex(/^[A-Za-z][A-Za-z0-9-]{0,99}$/, 'expected the name of an attribute');
const Directory = z
  .strictObject({
    /** `ldap://` always uses StartTLS. */
    url: z
      .string()
      .max(500)
      .regex(/^ldaps?:\/\/([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?\/?$/i, 'expected ldaps://HOST or ldap://HOST'),
    /** In PEM, in place of the system's authorities. */
    caCertificate: z.string().max(50_000).includes('-----BEGIN CERTIFICATE-----').optional(),
    /** Who searches; without it, the search is anonymous. */
    bindDn: z.string().min(1).max(1_000).optional(),
    bindPassword: z.string().min(1).max(1_000).optional(),
    peopleBase: z.string().min(1).max(1_000),
    nameAttribute: LdapAttribute.default('uid'),
    /** The groups below it count by their `cn`. Those in a person's `memberOf` also count by their DN. */
    groupsBase: z.string().min(1).max(1_000).optional(),
    /** A person's name in the directory is also their account on the nodes. */
    givesSiteAccounts: z.boolean().default(false),
    /** The nodes know people as NAME@DOMAIN, as with sssd's `use_fully_qualified_names`. */
    accountDomain: z
      .string()
      .regex(/^[A-Za-z\d]([A-Za-z\d.-]{0,98}[A-Za-z\d])?$/, 'expected a domain such as ad.example.org')
      .optional(),
    ...IdentityProvider.pick({ groups: true, newcomersTo: true }).shape,
  })
  .refine(({ bindDn, bindPassword }) => !bindDn === !bindPassword, 'bindDn and bindPassword go together');
export type Directory = z.infer<typeof Directory>;

/** `drvm_linux_number()` in prisma/code/creation.sql reads this text. */
const IdRanges = z
  .string()
  .trim()
  .max(1_000)
  .regex(
    /^\d{1,10}-\d{1,10}(,\s*\d{1,10}-\d{1,10})*$/,
    'expected ranges such as 1234400000-1234599999, separated by commas',
  )
  .refine(
    (text) => [...text.matchAll(/(\d+)-(\d+)/g)].every(([, first, last]) => Number(first) <= Number(last)),
    'a range ends before it begins',
  );

const days = (limit: number) => z.int().min(1).max(limit);
const places = z.int().min(1).max(10_000);

export interface SettingShape<Value = unknown, Field = string> {
  schema: z.ZodType<Value>;
  default: NoInfer<Value>;
  about: string;
  /** The fields that are never shown. A setting that has some is stored sealed. */
  secrets?: readonly Field[];
}
const setting = <Value>(shape: SettingShape<Value, keyof NonNullable<Value> & string>): typeof shape => shape;

/** What a supra-administrator may set, with what holds until then. */
export const SETTINGS = {
  'site.defaultDvos': setting({
    schema: z.enum(['linux', 'mol']),
    default: 'linux',
    about: 'the kind of a DRVM whose creation names none, which new departments may use: linux or mol',
  }),
  'site.announcement': setting({
    schema: z.string().trim().min(1).max(1_000).nullable(),
    default: null,
    about: 'a text that the portal shows to everybody on every screen; null: none',
  }),
  'site.supportUrl': setting({
    schema: z
      .url({ protocol: /^(https?|mailto)$/, error: 'expected an https: or mailto: URL' })
      .max(500)
      .nullable(),
    default: null,
    about: "where the portal's Support link leads; null: no link",
  }),
  'site.reservedIds': setting({
    schema: IdRanges.nullable(),
    default: null,
    about: "the ranges of the directory's uids and gids, which new DRVMs do not use on the nodes; null: none",
  }),
  'site.applications': setting({
    schema: z
      .array(SiteApplication)
      .max(50)
      .refine((all) => new Set(all.map(({ name }) => name)).size === all.length, 'a name is listed twice'),
    default: [],
    about: 'web applications besides the built-in ones, each with a name, a title, a command and a port',
  }),
  'operations.atOnce': setting({
    schema: places,
    default: 128,
    about: 'maximum concurrent operations in the cluster; the others are queued',
  }),
  'operations.atOncePerTenant': setting({
    schema: places,
    default: 64,
    about: 'maximum concurrent operations per department; the others are queued',
  }),
  'operations.atOncePerNode': setting({
    schema: places,
    default: 32,
    about: 'maximum concurrent operations per node; the others are queued',
  }),
  'operations.keptDays': setting({
    schema: days(3650),
    default: 90,
    about: 'retention of finished operations, in days',
  }),
  'webhooks.allowPrivateAddresses': setting({
    schema: z.boolean(),
    default: false,
    about: 'whether webhooks may be sent to loopback, link-local and private addresses',
  }),
  'webhooks.keptDays': setting({
    schema: days(365),
    default: 14,
    about: 'retention of finished webhook deliveries, in days',
  }),
  'rateLimits.token': setting({
    schema: Rate.nullable(),
    default: { perSecond: 500, burst: 5_000 },
    about: 'request rate limit per token or user of a department; null: no limit',
  }),
  'rateLimits.tenant': setting({
    schema: Rate.nullable(),
    default: { perSecond: 2_000, burst: 20_000 },
    about: 'request rate limit per department; null: no limit',
  }),
  'rateLimits.cluster': setting({
    schema: Rate.nullable(),
    default: { perSecond: 50_000, burst: 200_000 },
    about: 'request rate limit per cluster-wide token or user; null: no limit',
  }),
  'mail.smtp': setting({
    schema: Smtp.nullable(),
    default: null,
    about: 'the SMTP server for outgoing mail; null: no mail',
    secrets: ['password', 'clientSecret'],
  }),
  'signIn.provider': setting({
    schema: IdentityProvider.nullable(),
    default: null,
    about: 'the identity provider (OpenID Connect) for single sign-on; null: passwords only',
    secrets: ['clientSecret'],
  }),
  'signIn.directory': setting({
    schema: Directory.nullable(),
    default: null,
    about: 'the LDAP directory whose passwords people sign in with; null: none',
    secrets: ['bindPassword'],
  }),
  'signIn.portalUrl': setting({
    schema: z
      .url({ protocol: /^https?$/, error: 'expected a URL such as https://drvs.example.org' })
      .max(500)
      .regex(/^[^?#]*$/, 'the URL must have no query or fragment')
      .nullable(),
    default: null,
    about: "the portal's URL in invitation and reset links; null: users cannot request a reset by mail",
  }),
  'signIn.sessionHours': setting({
    schema: z.int().min(1).max(8_760),
    default: 168,
    about: 'maximum lifetime of a session, in hours',
  }),
  'signIn.adminsNeedTotp': setting({
    schema: z.boolean(),
    default: false,
    about: 'whether administrators who sign in with a password must use two-factor authentication',
  }),
  'backup.repository': setting({
    schema: RepositorySetting.nullable(),
    default: null,
    about: 'the restic repository of backups, a folder or S3; null: the default folder',
    secrets: ['password', 'secretAccessKey'],
  }),
  'backup.schedule': setting({
    schema: BackupSchedule.nullable(),
    default: null,
    about:
      'when everything is backed up, and how many backups are kept; null: never; not set: the control plane, daily',
  }),
  'leases.finalBackupDays': setting({
    schema: days(3650).min(7),
    default: 90,
    about: 'retention of the backup that is made before a DRVM is deleted at the end of its lease, in days',
  }),
  'images.registries': setting({
    schema: z
      .array(
        z.string().regex(/^(http:\/\/)?[a-z0-9.-]{1,253}(:\d{1,5})?$/, 'expected HOST[:PORT], in lower case'),
      )
      .max(100),
    default: [],
    about:
      'the registries that images may be pulled from: HOST[:PORT], or http://HOST[:PORT] for one without TLS',
  }),
  'images.maxMiB': setting({
    schema: z.int().min(1).max(1_048_576),
    default: 16_384,
    about: 'maximum size of an image, unpacked, in MiB',
  }),
  'images.timeoutMinutes': setting({
    schema: z.int().min(1).max(1_440),
    default: 60,
    about: 'time limit of an import, a pull or a build, in minutes',
  }),
  'images.buildCpu': setting({
    schema: z.number().min(0.1).max(1_024),
    default: 1,
    about: 'CPU limit of an image build, in vCPUs',
  }),
  'images.buildMemoryMiB': setting({
    schema: z.int().min(64).max(1_048_576),
    default: 2_048,
    about: 'memory limit of an image build, in MiB',
  }),
  'environments.channels': setting({
    schema: z.array(ChannelName).max(20),
    default: [],
    about: 'the conda channels that software environments may use besides conda-forge, such as bioconda',
  }),
  'environments.sourceHosts': setting({
    schema: z
      .array(z.string().regex(/^[a-z0-9.-]{1,253}(:\d{1,5})?$/, 'expected HOST[:PORT], in lower case'))
      .max(100),
    default: [],
    about: 'the hosts from whose archives and git repositories pip may install into software environments',
  }),
  'environments.pipIndex': setting({
    schema: z
      .url({ protocol: /^https?$/ })
      .max(500)
      .refine((url) => !/\/\/[^/]*@/.test(url), "a password belongs in the nodes' /etc/pip.conf")
      .nullable(),
    default: null,
    about: "the index from which software environments get packages of pip; null: that of the nodes' pip",
  }),
  'network.addresses': setting({
    schema: AddressRange.nullable(),
    default: null,
    about:
      'the addresses of the campus network that DRVMs may take: first, last, prefixLength and router; null: none',
  }),
  'usage.keptDays': setting({
    schema: days(3650),
    default: 800,
    about: 'retention of usage records and of the job history, in days',
  }),
  'energy.gramsCO2PerKWh': setting({
    schema: z.number().min(0).max(3_000),
    default: 0,
    about: 'grams of CO2 per kWh of grid electricity; 0: not set',
  }),
  'lending.enabled': setting({
    schema: z.boolean(),
    default: true,
    about: 'whether the guaranteed CPU of idle DRVMs is lent to DRVMs that need more',
  }),
} as const;

export type SettingKey = keyof typeof SETTINGS;
export type SettingValue<K extends SettingKey> = (typeof SETTINGS)[K]['default'];
export const SETTING_KEYS = Object.keys(SETTINGS) as SettingKey[];
