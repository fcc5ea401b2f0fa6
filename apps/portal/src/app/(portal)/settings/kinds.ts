/** What the values of settings are, by the shapes that the API knows: each has words and fields of its own. */
export interface Rate {
  perSecond: number;
  burst: number;
}
export interface Smtp {
  host: string;
  port?: number;
  secure?: boolean;
  requireTls?: boolean;
  user?: string;
  password?: string;
  tokenUrl?: string;
  clientId?: string;
  clientSecret?: string;
  scope?: string;
  from: string;
}
export interface GroupRule {
  group: string;
  role: string;
  tenant: string | null;
}
export interface Provider {
  issuer: string;
  clientId: string;
  clientSecret?: string;
  label: string;
  claim?: string;
  clientAuth?: string;
  scopes?: string;
  groupsClaim?: string;
  groups?: GroupRule[];
  newcomersTo?: string | null;
}
export interface Directory extends Pick<Provider, 'groups' | 'newcomersTo'> {
  url: string;
  caCertificate?: string;
  bindDn?: string;
  bindPassword?: string;
  peopleBase: string;
  nameAttribute?: string;
  groupsBase?: string;
  givesSiteAccounts?: boolean;
  accountDomain?: string;
}
export interface AddressRange {
  first: string;
  last: string;
  prefixLength: number;
  router: string;
}
export interface SiteApplication {
  name: string;
  title: string;
  command: string;
  port: number;
  startSeconds?: number;
}
export type Setting =
  | { kind: 'applications'; value: SiteApplication[] }
  | { kind: 'number'; value: number }
  | { kind: 'url'; value: string | null }
  | { kind: 'text'; value: string | null }
  | { kind: 'list'; value: string[] }
  | { kind: 'dvos'; value: string }
  | { kind: 'switch'; value: boolean }
  | { kind: 'rate'; value: Rate | null }
  /** The secrets that are kept are known to the API alone. */
  | { kind: 'smtp'; value: Smtp | null; hasPassword: boolean }
  | { kind: 'provider'; value: Provider | null; hasSecret: boolean }
  | { kind: 'directory'; value: Directory | null }
  | { kind: 'addresses'; value: AddressRange | null }
  | { kind: 'json'; value: unknown };

const LISTS = ['images.registries', 'environments.channels', 'environments.sourceHosts'];

/** @param json the value as the API gives it. What a newer API has is shown and edited as JSON. */
export function settingOf(key: string, json: string): Setting {
  const value: unknown = JSON.parse(json);
  if (key === 'mail.smtp') {
    const smtp = value as Smtp | null;
    const hasPassword = smtp?.password !== undefined;
    return {
      kind: 'smtp',
      value: smtp && { ...smtp, password: undefined, clientSecret: undefined },
      hasPassword,
    };
  }
  if (key === 'signIn.provider') {
    const provider = value as Provider | null;
    const hasSecret = provider?.clientSecret !== undefined;
    return { kind: 'provider', value: provider && { ...provider, clientSecret: undefined }, hasSecret };
  }
  if (key === 'signIn.directory') {
    const directory = value as Directory | null;
    return { kind: 'directory', value: directory && { ...directory, bindPassword: undefined } };
  }
  if (key === 'network.addresses') return { kind: 'addresses', value: value as AddressRange | null };
  if (key === 'site.applications') return { kind: 'applications', value: value as SiteApplication[] };
  if (key === 'site.defaultDvos') return { kind: 'dvos', value: value as string };
  if (key.startsWith('site.')) return { kind: 'text', value: value as string | null };
  if (key === 'signIn.portalUrl' || key === 'environments.pipIndex')
    return { kind: 'url', value: value as string | null };
  if (key.startsWith('rateLimits.')) return { kind: 'rate', value: value as Rate | null };
  if (typeof value === 'number') return { kind: 'number', value };
  if (typeof value === 'boolean') return { kind: 'switch', value };
  if (LISTS.includes(key)) return { kind: 'list', value: value as string[] };
  return { kind: 'json', value };
}
