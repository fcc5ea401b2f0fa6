/**
 * pg_dump carries no roles. Restored on a server that lacks `drvs_app`, a database loses every grant and policy that
 * names it; `--no-acl` loses the grants anyway. The migrations create both: they are replayed in a
 * scratch schema that is rolled back, and what they granted there is granted on the real tables.
 */
import { DrvsError } from '@drvs/contracts';
import pg from 'pg';
import { BIND_ACTOR, requireBound } from './row-security.js';

const STATE = `SELECT quote_ident(current_user) AS "user",
    app IS NOT NULL AS "hasRole",
    pg_has_role(app, CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END) AS "isMember",
    has_schema_privilege(app, relnamespace, 'USAGE') AS "hasSchema",
    has_table_privilege(app, drvm.oid, 'SELECT') AND EXISTS (SELECT FROM pg_policy WHERE polrelid = drvm.oid)
      AND NOT EXISTS (SELECT FROM pg_policy p JOIN pg_class c ON c.oid = p.polrelid
        WHERE c.relnamespace = drvm.relnamespace AND NOT c.relrowsecurity) AS "hasRules"
  FROM pg_class drvm, to_regrole('drvs_app') AS app WHERE drvm.oid = to_regclass('drvm')`;

/** The access rules of the current schema, as the statements that create them. */
const RULES = `WITH relation AS (SELECT * FROM pg_class WHERE relnamespace = current_schema()::regnamespace),
    routine AS (SELECT * FROM pg_proc WHERE pronamespace = current_schema()::regnamespace),
    privilege AS (
      SELECT format('ON %s %I', CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, relname) AS target, relacl AS acl FROM relation
      UNION ALL SELECT format('(%I) ON %I', attname, relname), attacl FROM relation r JOIN pg_attribute ON attrelid = r.oid
      UNION ALL SELECT format('ON ROUTINE %s', oid::regprocedure), proacl FROM routine
    )
  SELECT format('GRANT %s %s TO drvs_app', privilege_type, target) AS sql
    FROM privilege, aclexplode(acl) WHERE grantee = 'drvs_app'::regrole
  UNION ALL SELECT format('REVOKE ALL ON ROUTINE %s FROM PUBLIC', oid::regprocedure)
    FROM routine WHERE NOT has_function_privilege('public', oid, 'EXECUTE')
  UNION ALL SELECT format('ALTER TABLE %I ENABLE ROW LEVEL SECURITY', relname) FROM relation WHERE relrowsecurity
  UNION ALL SELECT format('DROP POLICY IF EXISTS %1$I ON %2$I; CREATE POLICY %1$I ON %2$I AS %3$s FOR %4$s TO %5$s %6$s %7$s',
      policyname, tablename, permissive, cmd, array_to_string(roles, ','), 'USING (' || qual || ')', 'WITH CHECK (' || with_check || ')')
    FROM pg_policies WHERE schemaname = current_schema()`;

interface AccessState {
  user: string;
  hasRole: boolean;
  isMember: boolean | null;
  hasSchema: boolean | null;
  hasRules: boolean | null;
}

/**
 * Subject to row-level security itself, the system would see an empty cluster.
 * @throws DrvsError StateConflict when the tables were restored as another role
 */
export async function requireOwnership(client: pg.Client): Promise<void> {
  const { rows } = await client.query<{ user: string; owner: string }>(
    `SELECT current_user AS "user", relowner::regrole::text AS owner FROM pg_class
     WHERE oid = to_regclass('drvm') AND row_security_active(oid)`,
  );
  if (!rows[0]) return;
  const { user, owner } = rows[0];
  throw new DrvsError('StateConflict', `the tables of DRVS belong to the role ${owner}, not to ${user}`, {
    hint: `Connect as ${owner}, or restore the dump into an empty database with pg_restore --no-owner --role=${user}.`,
  });
}

/**
 * Recreates the role, grants and policies if they are missing, and verifies that they bind.
 * @param migrations the SQL of those that the database has, in order
 */
export async function repairAccess(client: pg.Client, migrations: readonly string[]): Promise<void> {
  const [state] = (await client.query<AccessState>(STATE)).rows;
  if (!state) return;
  if (!state.isMember) await createRole(client, state);
  if (!state.hasSchema) await client.query('GRANT USAGE ON SCHEMA public TO drvs_app');
  // Statements that are sent together are one transaction.
  if (!state.hasRules) await client.query((await rulesOf(client, migrations)).join(';\n'));
  requireBound((await client.query(BIND_ACTOR, ['', '', true, '', ''])).rows);
}

async function createRole(client: pg.Client, { user, hasRole }: AccessState): Promise<void> {
  const sql = `${hasRole ? '' : 'CREATE ROLE drvs_app NOLOGIN; '}GRANT drvs_app TO ${user};`;
  await client.query(sql).catch((cause: Error) => {
    throw new DrvsError('StateConflict', `${user} cannot use the database role drvs_app: ${cause.message}`, {
      hint: `A dump does not carry roles. As a PostgreSQL superuser: ${sql}`,
      cause,
    });
  });
}

async function rulesOf(client: pg.Client, migrations: readonly string[]): Promise<string[]> {
  try {
    await client.query('BEGIN; CREATE SCHEMA drvs_replay; SET LOCAL search_path = drvs_replay');
    for (const sql of migrations) await client.query(sql);
    return (await client.query<{ sql: string }>(RULES)).rows.map(({ sql }) => sql);
  } finally {
    await client.query('ROLLBACK');
  }
}
