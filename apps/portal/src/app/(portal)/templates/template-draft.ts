/** A template's body as the fields of a form, and the change that an edited form stands for. */
import type { GuestValues } from '@/parts/guest-fields';

type Amount = number | '';

const DAY_S = 86_400;

export interface TemplateBody extends GuestValues {
  dvos?: string;
  image?: string;
  environment?: string;
  applications?: string[];
  cpu?: number;
  memoryMiB?: number;
  diskGiB?: number;
  nodes?: number | string[];
  onDemand?: boolean;
  lease?: {
    forSeconds?: number;
    endsAt?: string;
    keepSeconds?: number;
    idleAction?: string;
    idleAfterSeconds?: number;
  };
}

export interface Draft extends GuestValues {
  dvos: string;
  image: string;
  environment: string;
  /** Undefined: all. */
  applications?: string[];
  cpu: Amount;
  memoryMiB: Amount;
  diskGiB: Amount;
  nodes: Amount;
  onDemand: boolean;
  leaseDays: Amount;
  keepDays: Amount;
  idleAction: string;
  idleMinutes: Amount;
}

const PLAIN = [
  'dvos',
  'image',
  'environment',
  'applications',
  'cpu',
  'memoryMiB',
  'diskGiB',
  'nodes',
  'onDemand',
  'firmware',
  'diskBus',
  'networkCard',
  'osType',
  'userData',
] as const;

const inUnits = (seconds: number | undefined, unit: number): Amount =>
  seconds === undefined ? '' : Number((seconds / unit).toFixed(4));
const inSeconds = (amount: Amount, unit: number): number | null =>
  amount === '' ? null : Math.round(amount * unit);

export function draftOf({
  dvos,
  image,
  environment,
  applications,
  cpu,
  memoryMiB,
  diskGiB,
  nodes,
  onDemand,
  firmware = '',
  diskBus = '',
  networkCard = '',
  osType = '',
  userData = '',
  lease = {},
}: TemplateBody): Draft {
  return {
    dvos: dvos ?? '',
    image: image ?? '',
    environment: environment ?? '',
    applications,
    firmware,
    diskBus,
    networkCard,
    osType,
    userData,
    cpu: cpu ?? '',
    memoryMiB: memoryMiB ?? '',
    diskGiB: diskGiB ?? '',
    nodes: typeof nodes === 'number' ? nodes : '',
    onDemand: onDemand ?? false,
    leaseDays: inUnits(lease.forSeconds, DAY_S),
    keepDays: inUnits(lease.keepSeconds, DAY_S),
    idleAction: lease.idleAction === 'none' ? '' : (lease.idleAction ?? ''),
    idleMinutes: inUnits(lease.idleAfterSeconds, 60),
  };
}

/** The settings that the form has no field for, such as `require` or named nodes. */
export const otherSettings = (body: TemplateBody): [string, unknown][] =>
  Object.entries(body).filter(
    ([name, value]) =>
      name !== 'lease' &&
      name !== 'applications' &&
      (Array.isArray(value) || !PLAIN.some((each) => each === name)),
  );

/** Only the edited fields, with null for those that were emptied. */
export function changeOf(body: TemplateBody, draft: Draft): Record<string, unknown> {
  const before = draftOf(body);
  const edited = (...names: (keyof Draft)[]): boolean =>
    names.some((name) => String(draft[name]) !== String(before[name]));
  const change = Object.fromEntries(
    PLAIN.filter((name) => edited(name)).map((name) => [name, draft[name] === '' ? null : draft[name]]),
  );
  if (draft.leaseDays === '' && edited('leaseDays') && !draft.idleAction) return { ...change, lease: null };
  if (draft.leaseDays === '' && body.lease === undefined && !draft.idleAction) return change;
  const hasEnd = draft.leaseDays !== '' || body.lease?.endsAt !== undefined;
  if (!hasEnd && !draft.idleAction && edited('idleAction')) return { ...change, lease: null };
  const lease = {
    ...(edited('leaseDays') && { forSeconds: inSeconds(draft.leaseDays, DAY_S) }),
    ...(edited('keepDays') && { keepSeconds: inSeconds(draft.keepDays, DAY_S) }),
    ...(edited('idleAction', 'idleMinutes') && {
      idleAction: draft.idleAction || null,
      idleAfterSeconds: draft.idleAction ? inSeconds(draft.idleMinutes, 60) : null,
    }),
  };
  return Object.keys(lease).length === 0 ? change : { ...change, lease };
}
