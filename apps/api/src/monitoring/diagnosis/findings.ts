import type { Verdict } from '@drvs/contracts';

export type { Verdict };

export const ok = (detail: string): Verdict => ({ status: 'ok', detail, remedy: null });
export const warning = (detail: string, remedy: string): Verdict => ({ status: 'warning', detail, remedy });
export const failed = (detail: string, remedy: string): Verdict => ({ status: 'failed', detail, remedy });

const MAX_NAMED = 5;

export const someOf = (names: readonly string[], max = MAX_NAMED): string =>
  names.slice(0, max).join(', ') + (names.length > max ? ` and ${names.length - max} more` : '');
