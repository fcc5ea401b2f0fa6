import { DrvsError } from '@drvs/contracts';
import type { Actor } from '../access/actor.js';

/** Takes on an actor's role ($1), tenant ($2), user ($4) and limited token ($5) for the transaction or the session ($3), and checks that it binds. */
export const BIND_ACTOR = `WITH actor AS MATERIALIZED (
    SELECT set_config('role', 'drvs_app', $3), set_config('app.role', $1, $3), set_config('app.tenant', $2, $3),
      set_config('app.user', $4, $3), set_config('app.token', $5, $3)
  )
  SELECT row_security_active('drvm') AS "isBound" FROM actor`;

export const limitedTokenOf = ({ limited, tokenId }: Actor): string => (limited ? tokenId! : '');

/** The values for BIND_ACTOR. */
export const bindingOf = (actor: Actor, isLocal: boolean): unknown[] => [
  actor.role,
  actor.tenantId ?? '',
  isLocal,
  actor.viewedUserId ?? actor.userId ?? '',
  limitedTokenOf(actor),
];

/** @throws DrvsError Internal unless the result of BIND_ACTOR says that row-level security applies */
export function requireBound(rows: readonly { isBound: boolean }[]): void {
  if (rows[0]?.isBound) return;
  throw new DrvsError('Internal', 'row-level security does not apply to the database role drvs_app', {
    hint: 'As a PostgreSQL superuser: ALTER ROLE drvs_app NOSUPERUSER NOBYPASSRLS; it must not own the tables either. Then restart the API.',
  });
}
