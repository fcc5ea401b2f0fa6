import type { Transaction } from '../../platform/database/database.js';

/** Every write to the table `drvm_user`, which lists who has used a DRVM and who of them has lost that access. */
export const drvmUserRepository = {
  /** @param name under which the DRVM knows the user's work */
  add: (tx: Transaction, drvmId: string, userId: string, name: string): Promise<unknown> => tx.$executeRaw`
    INSERT INTO drvm_user AS p (drvm_id, user_id, name) SELECT id, ${userId}::uuid, ${name} FROM drvm WHERE id = ${drvmId}::uuid
    ON CONFLICT (drvm_id, user_id) DO UPDATE SET name = excluded.name WHERE p.name <> excluded.name`,

  /**
   * Compares every row with the present access. It skips the DRVMs whose owner and shares may be outdated after a restore.
   * @returns the ids of the DRVMs with a changed row whose specs list their former users
   */
  async reconcile(tx: Transaction): Promise<string[]> {
    // Otherwise a process with an earlier snapshot could write last.
    await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvm_user'))`;
    const rows = await tx.$queryRaw<{ id: string; isListed: boolean }[]>`
      WITH standing AS MATERIALIZED (
        SELECT p.drvm_id, p.user_id, p.name, d.request ->> 'accounts' = 'site' AS is_site,
          NOT EXISTS (SELECT FROM usable_drvm(p.user_id, p.drvm_id)) AS has_left
        FROM drvm_user p JOIN drvm d ON d.id = p.drvm_id WHERE d.id <> ALL ((SELECT closed_drvms())::uuid[])
      ), wanted AS MATERIALIZED (
        SELECT drvm_id, user_id, has_left, CASE WHEN NOT has_left THEN false
          WHEN is_site THEN EXISTS (SELECT FROM app_user u, usable_drvm(u.id, s.drvm_id) WHERE u.site_account = s.name)
          ELSE EXISTS (SELECT FROM app_user u, usable_drvm(u.id, s.drvm_id) WHERE u.name = s.name) END AS has_namesake
        FROM standing s
      )
      UPDATE drvm_user p SET left_at = CASE WHEN w.has_left THEN coalesce(p.left_at, now()) END, has_namesake = w.has_namesake
      FROM wanted w WHERE (p.drvm_id, p.user_id) = (w.drvm_id, w.user_id)
        AND (p.left_at IS NOT NULL, p.has_namesake) <> (w.has_left, w.has_namesake)
      RETURNING p.drvm_id::text AS id, (SELECT linux_number IS NOT NULL FROM drvm WHERE id = p.drvm_id) AS "isListed"`;
    return [...new Set(rows.filter(({ isListed }) => isListed).map(({ id }) => id))];
  },
};
