import type { LinuxSpec } from '@drvs/contracts';

/** A task or a job. */
interface Work {
  readonly user?: string;
  readonly personId?: string;
}

const indexes = new WeakMap<object, { ids: Set<string>; names: Set<string | undefined> }>();

/** Whether the work belongs to somebody who has lost access to the DRVM. */
export function isOfFormerUser(linux: LinuxSpec | undefined, { user, personId }: Work): boolean {
  const former = linux?.formerUsers;
  if (former === undefined) return false;
  if (!indexes.has(former))
    indexes.set(former, {
      ids: new Set(former.map(({ id }) => id)),
      names: new Set(former.flatMap(({ name }) => name ?? [])),
    });
  const { ids, names } = indexes.get(former)!;
  // Several users may have one site account, and its tasks do not tell them apart.
  return personId === undefined || linux!.accounts === 'site' ? names.has(user) : ids.has(personId);
}
