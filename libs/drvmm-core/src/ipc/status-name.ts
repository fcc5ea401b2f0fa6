import * as statuses from './errors.js';

const NAME_BY_CODE = new Map<number, string>(Object.entries(statuses).map(([name, code]) => [code, name]));

/** `EDEADSRCDST` for -105; the number itself when it has no name. */
export function statusName(status: number): string {
  return NAME_BY_CODE.get(status) ?? String(status);
}
