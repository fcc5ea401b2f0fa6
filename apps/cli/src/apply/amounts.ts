/** Amounts under the file's names and under the API's. */

const FIELDS = { cpu: 'cpu', memory: 'memoryMiB', disk: 'diskGiB', network: 'networkMbps' } as const;
const KEYS = Object.fromEntries(Object.entries(FIELDS).map(([key, field]) => [field, key]));

type Renamed<T> = {
  [Key in keyof T as Key extends keyof typeof FIELDS ? (typeof FIELDS)[Key] : Key]: T[Key];
};

const rename = (values: object, names: Readonly<Record<string, string>>): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [Object.hasOwn(names, name) ? names[name] : name, value]),
  );

export const toApi = <T extends object>(values: T): Renamed<T> => rename(values, FIELDS) as Renamed<T>;

export const fromApi = (values: object): Record<string, unknown> => rename(values, KEYS);

export const keyOf = (field: string): string => (Object.hasOwn(KEYS, field) ? KEYS[field]! : field);

/** A value as it is written in the file, without rounding. */
export function written(key: string, value: unknown): unknown {
  if (typeof value !== 'number') return value;
  if (key === 'memory') return value % 1024 === 0 ? `${value / 1024}Gi` : `${value}Mi`;
  if (key === 'disk') return `${value}Gi`;
  return value;
}
