import { DrvsError, msg } from '@drvs/contracts';
import type { User } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';
import type { RosterEntry } from './roster-file.js';
import { UserName } from './user-input.js';

export interface RosterMatch extends RosterEntry {
  /** Of a person who has an account in the department; `name` is then that account's. */
  userId: string | null;
  /** The name in the roster, if that is an account of another department. `name` is then the person's user in this one. */
  account?: string;
}

/** Finds the accounts of a roster's people, and refuses rows that repeat a person, match several or take another's name. */
export async function matchRoster(
  tx: Transaction,
  tenantId: string,
  entries: readonly RosterEntry[],
): Promise<RosterMatch[]> {
  const valid = entries.filter(({ fault }) => fault === null);
  // User names are unique across departments, so a taken one is no secret.
  const known = await tx.$queryRaw<Pick<User, 'id' | 'name' | 'tenantId' | 'email'>[]>`
    SELECT id::text, name, tenant_id::text AS "tenantId", email FROM app_user
    WHERE name = ANY(${valid.map(({ name }) => name)}::text[])
      OR tenant_id = ${tenantId}::uuid AND email = ANY(${valid.flatMap(({ email }) => email ?? [])}::text[])
    ORDER BY name`;
  const byName = new Map(known.map((user) => [user.name, user]));
  const byEmail = Map.groupBy(
    known.filter((user) => user.tenantId === tenantId),
    ({ email }) => email,
  );
  const firstLines = new Map<string, number>();

  return entries.map((entry): RosterMatch => {
    const { line, name, email, fault } = entry;
    const refused = (error: DrvsError): RosterMatch => ({
      ...entry,
      userId: null,
      fault: { error, column: null },
    });
    if (fault) return { ...entry, userId: null };
    const named = byName.get(name);
    const isSame = named?.tenantId === tenantId && (email === null || (named.email ?? email) === email);
    const addressed = isSame || email === null ? [] : (byEmail.get(email) ?? []);
    const meant = named?.tenantId === tenantId ? [named, ...addressed] : addressed;
    if (meant.length > 1)
      return refused(
        new DrvsError(
          'InvalidInput',
          msg`this row matches several users: ${meant.map((each) => each.name).join(', ')}`,
          {
            hint: "Give one of them in a column `username`, with that user's e-mail address or none.",
          },
        ),
      );
    const user = isSame ? named : addressed[0];
    const keys = [name, email, user?.name].filter((key) => typeof key === 'string');
    const repeated = keys.find((key) => firstLines.has(key));
    if (repeated !== undefined)
      return refused(
        new DrvsError('AlreadyExists', msg`${repeated} is also on line ${firstLines.get(repeated)}`, {
          hint: 'Remove or correct one of the two.',
        }),
      );
    for (const key of keys) firstLines.set(key, line);
    if (user) return { ...entry, name: user.name, userId: user.id };
    if (named === undefined) return { ...entry, userId: null };
    return refused(
      new DrvsError('AlreadyExists', msg`the user name ${name} is taken`, {
        hint: 'Its user has another department or e-mail address. Give another in a column `username`.',
      }),
    );
  });
}

/** As `matchRoster`, but a person whose name is in use in another department gets the user DEPARTMENT.NAME in this one. */
export async function matchWithGuests(
  tx: Transaction,
  tenantId: string,
  entries: readonly RosterEntry[],
): Promise<RosterMatch[]> {
  const rows = await tx.$queryRaw<{ name: string; guest: string }[]>`
    SELECT u.name, t.name || '.' || u.name AS guest FROM app_user u JOIN tenant t ON t.id = ${tenantId}::uuid
    WHERE u.name = ANY(${entries.flatMap(({ name, fault }) => (fault ? [] : name))}::text[]) AND u.tenant_id <> t.id`;
  const guests = new Map(
    rows.filter(({ guest }) => UserName.safeParse(guest).success).map(({ name, guest }) => [name, guest]),
  );
  const renamed = entries.map((entry) =>
    guests.has(entry.name) ? { ...entry, name: guests.get(entry.name)!, account: entry.name } : entry,
  );
  return matchRoster(tx, tenantId, renamed);
}
