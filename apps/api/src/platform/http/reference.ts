import { z } from 'zod';

const UUID = z.regexes.uuid();

/** Things are named in paths by id or by name; which one it is shows in its form. */
export function isId(reference: string): boolean {
  return UUID.test(reference);
}

/** Condition of a Prisma `where` for a row by id or by name. */
export function byReference(reference: string): { id: string } | { name: string } {
  return isId(reference) ? { id: reference } : { name: reference };
}

/** As `byReference` for a row that belongs to a tenant, which `tenant~name` also names. */
export function byTenantReference(
  reference: string,
): { id: string } | { name: string; tenant?: { name: string } } {
  const [tenant, name] = reference.split('~', 2) as [string, string?];
  return name === undefined ? byReference(reference) : { name, tenant: { name: tenant } };
}
