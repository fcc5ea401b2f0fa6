import type pg from 'pg';
import type { Actor } from '../access/actor.js';
import { openPool } from './pool.js';
import { BIND_ACTOR, bindingOf, limitedTokenOf, requireBound } from './row-security.js';
import { isDirect, serverOf } from './session-settings.js';

/** Connections at most: statements are short, and reads come gathered. */
const MAX_CONNECTIONS = 8;
/** A statement that has not completed by then is given up with its connection: others wait behind it. */
export const RESPONSE_TIMEOUT_MS = 20_000;

const SETTINGS = {
  'read-only': { default_transaction_read_only: 'on' },
  // Whoever changes something waits for the disk after the commit, with others: see Database.change.
  'read-write': { synchronous_commit: 'off' },
} as const;

/** A statement that PostgreSQL keeps prepared under its name. */
export interface Statement {
  readonly name: string;
  readonly text: string;
}

/** A statement's rows, and the server that committed it. */
export interface Outcome<Row> {
  readonly rows: Row[];
  readonly server: string | undefined;
}

/** What of an actor row-level security judges by: readers of the same scope see the same. */
export function scopeOf(actor: Actor): string {
  const { role, tenantId, userId, viewedUserId } = actor;
  return `${role}/${tenantId ?? ''}/${role === 'member' ? (viewedUserId ?? userId ?? limitedTokenOf(actor)) : ''}`;
}

/**
 * Single statements bound by row-level security to what an actor may see and change. A direct connection keeps its
 * role and scope from one statement to the next. Behind a pooler, session state is not trusted: each statement is bound
 * in a transaction of its own.
 */
export class ActorStatements {
  readonly #pool: pg.Pool;
  readonly #scopes = new WeakMap<pg.PoolClient, string>();

  constructor(connectionString: string, access: keyof typeof SETTINGS) {
    this.#pool = openPool({
      connectionString,
      max: MAX_CONNECTIONS,
      application_name: `drvs-${access}`,
      // The statements are few and simple: planned once, not for each set of values.
      session: { plan_cache_mode: 'force_generic_plan', ...SETTINGS[access] },
    });
  }

  async query<Row extends pg.QueryResultRow>(
    actor: Actor,
    statement: Statement,
    values: unknown[],
  ): Promise<Outcome<Row>> {
    const client = await this.#pool.connect();
    try {
      const scope = scopeOf(actor);
      const isLocal = !isDirect(client);
      if (isLocal) await client.query('BEGIN');
      if (isLocal || this.#scopes.get(client) !== scope) {
        const binding = bindingOf(actor, isLocal);
        requireBound((await client.query({ name: 'scope', text: BIND_ACTOR, values: binding })).rows);
        this.#scopes.set(client, scope);
      }
      const query = { ...statement, values, query_timeout: RESPONSE_TIMEOUT_MS };
      const { rows } = await client.query<Row>(query);
      if (isLocal) await client.query('COMMIT');
      client.release();
      return { rows, server: serverOf(client) };
    } catch (error) {
      client.release(error instanceof Error ? error : true);
      throw error;
    }
  }

  end(): Promise<void> {
    return this.#pool.ended ? Promise.resolve() : this.#pool.end();
  }
}
