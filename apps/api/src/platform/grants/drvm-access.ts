/**
 * What an actor may do with one DRVM. Row-level security decides whether a member sees it at all; this decides how far
 * the access goes. Auditors see the records of a private DRVM, and its contents only through a share.
 * A DRVM without an owner gives members `use`, and restricted members what their shares give, up to `use`.
 * The people of an admitted department have `use`, also its administrators.
 * After a restore of the database, a DRVM whose owner and shares may be out of date is closed to all but administrators.
 */
import { type DrvmAccess, DrvsError, includesAccess, msg } from '@drvs/contracts';
import { Prisma } from '../../gen/client.js';
import type { Actor } from '../access/actor.js';
import { mayDo } from '../access/permissions.js';
import type { Database, Transaction } from '../database/database.js';

export const administersDrvms = (actor: Actor): boolean => mayDo(actor, 'drvm:write');

/** The actor's department, if that is not the one that owns the DRVM. */
export const admittedDepartmentOf = ({ tenantId }: Actor, drvm: { tenantId: string }): string | undefined =>
  tenantId !== null && tenantId !== drvm.tenantId ? tenantId : undefined;

/**
 * Lets the rest of the transaction also read the DRVMs to which the actor's department is admitted. Its code must then not take
 * the actor's role for a right to a DRVM, and must ask `accessTo` or `requireAccess`.
 */
export async function includeAdmitted(tx: Transaction): Promise<void> {
  await tx.$queryRaw`SELECT set_config('app.admitted', 'on', true)`;
}

type AccessRow = { id: string; access: DrvmAccess | null };

/** @param tx bound to the actor. The caller has found the DRVMs as the actor. */
export const accessTo = (
  tx: Transaction,
  actor: Actor,
  ids: readonly string[],
): Promise<(id: string) => DrvmAccess> => readAccess(actor, ids, (sql) => tx.$queryRaw(sql));

async function readAccess(
  actor: Actor,
  ids: readonly string[],
  query: (sql: Prisma.Sql) => Promise<AccessRow[]>,
): Promise<(id: string) => DrvmAccess> {
  if (actor.role === 'supra-admin') return () => 'admin';
  const rows = await query(Prisma.sql`
    SELECT d.id::text, CASE
        WHEN d.id = ANY ((SELECT app_foreign_drvms(${ids}::uuid[]))::uuid[]) THEN
          CASE WHEN d.id = ANY ((SELECT app_admitted_drvms())::uuid[]) THEN coalesce(g.access, 'use') END
        WHEN ${administersDrvms(actor)} THEN 'admin'
        WHEN d.id = ANY ((SELECT closed_drvms())::uuid[]) THEN NULL
        WHEN p.drvm_id IS NOT NULL OR (SELECT app_limited_token()) IS NOT NULL THEN g.access
        WHEN (SELECT NOT app_is_restricted()) OR g.access = 'manage' THEN 'use'
        ELSE g.access
      END AS access
    FROM unnest(${ids}::uuid[]) AS d (id)
      LEFT JOIN private_drvm p ON p.drvm_id = d.id LEFT JOIN app_grants() g ON g.id = d.id`);
  const highest = new Map<string, DrvmAccess>();
  for (const { id, access } of rows) {
    if (includesAccess(access ?? 'none', highest.get(id) ?? 'none')) highest.set(id, access ?? 'none');
  }
  const ceiling = (access: DrvmAccess) => (actor.role !== 'auditor' || access === 'none' ? access : 'view');
  return (id) => ceiling(highest.get(id) ?? 'none');
}

/** Narrows a list of operations or events to what the actor may reach, by an index. Row-level security still checks each row. */
export async function withinReach(
  tx: Transaction,
  { role, tenantId }: Actor,
): Promise<{ tenantId?: string; OR?: { privateId: null | { in: string[] } }[] }> {
  if (tenantId === null) return {};
  if (role !== 'member') return { tenantId };
  const granted = await tx.$queryRaw<{ id: string }[]>`SELECT DISTINCT id::text FROM app_grants()`;
  return { tenantId, OR: [{ privateId: null }, { privateId: { in: granted.map(({ id }) => id) } }] };
}

/** The access that each request or subscription has relied on. Each has an Actor object of its own. */
const reliedOn = new WeakMap<Actor, Map<string, DrvmAccess>>();

/**
 * The access is checked again for as long as the request lasts (CredentialWatch).
 * @throws DrvsError NotAllowed
 */
export async function requireAccess(
  tx: Transaction,
  actor: Actor,
  drvm: { id: string; name: string; isPrivate: boolean; tenantId: string },
  needed: DrvmAccess,
): Promise<void> {
  const { id, name, isPrivate } = drvm;
  const isForeign = admittedDepartmentOf(actor, drvm) !== undefined;
  if (administersDrvms(actor) && !isForeign) return;
  // A member does not find a closed DRVM, but an auditor does.
  const isProvenByFinding = !isPrivate && actor.role === 'member' && includesAccess('view', needed);
  const held = isProvenByFinding ? needed : (await accessTo(tx, actor, [id]))(id);
  if (!includesAccess(held, needed)) {
    throw new DrvsError('NotAllowed', msg`this needs ${needed} access to ${name}; yours is ${held}`, {
      hint: isForeign
        ? 'Ask an administrator of the department that owns the DRVM.'
        : isPrivate
          ? 'Ask its owner or an administrator of the department.'
          : 'Ask an administrator of the department.',
      details: { needed, access: held },
    });
  }
  const relied = reliedOn.get(actor) ?? new Map<string, DrvmAccess>();
  if (includesAccess(needed, relied.get(id) ?? 'none')) reliedOn.set(actor, relied.set(id, needed));
}

/** For plans and operations, which may concern several DRVMs. @throws DrvsError NotAllowed */
export async function requireUseOfAll(tx: Transaction, actor: Actor, ids: readonly string[]): Promise<void> {
  const access = await accessTo(tx, actor, ids);
  if (ids.every((id) => includesAccess(access(id), 'use'))) return;
  throw new DrvsError('NotAllowed', 'this concerns a DRVM that you may only view', {
    hint: 'Ask its owner or an administrator of the department.',
  });
}

/** @param requests actors of one credential. @returns those that have lost an access on which they rely */
export async function withLostAccess(database: Database, requests: readonly Actor[]): Promise<Set<Actor>> {
  const needs = requests.flatMap((actor) =>
    [...(reliedOn.get(actor) ?? [])].map(([id, needed]) => ({ actor, id, needed })),
  );
  const actor = needs[0]?.actor;
  if (actor === undefined) return new Set();
  const ids = needs.map(({ id }) => id);
  // A prepared statement, since every open notebook and login is checked twice a second. Only for a member is it bound to the user.
  const access = await readAccess(actor, ids, (sql) =>
    actor.role === 'member'
      ? database.read(actor, { name: 'drvm-access', text: sql.text }, sql.values)
      : database.as(actor, (tx) => tx.$queryRaw(sql)),
  );
  return new Set(
    needs.filter(({ id, needed }) => !includesAccess(access(id), needed)).map((need) => need.actor),
  );
}

/** The user who acts, unless it is a token that was made for another role or department. */
export async function personOf(tx: Transaction): Promise<string | null> {
  const [row] = await tx.$queryRaw<{ id: string | null }[]>`SELECT app_person()::text AS id`;
  return row!.id;
}
