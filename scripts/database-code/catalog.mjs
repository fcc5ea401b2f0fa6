// The functions, triggers and policies of a database, as PostgreSQL prints them.

/**
 * @typedef {object} CodeObject
 * @property {string} kind FUNCTION, TRIGGER or POLICY
 * @property {string} name what follows DROP, such as `TRIGGER slice_told ON slice`
 * @property {string} definition
 * @property {string | null} signature a function's parameters and result, which CREATE OR REPLACE cannot change freely
 * @property {string[]} uses the names of the functions that cannot be dropped while this object exists
 */

const OBJECTS = `SELECT kind, kind || ' ' || name AS name, definition, signature, ARRAY(
    SELECT 'FUNCTION ' || refobjid::regprocedure FROM pg_depend
    WHERE classid = catalog AND objid = id AND refclassid = 'pg_proc'::regclass
  ) AS uses
  FROM (
    SELECT tableoid, oid, 'FUNCTION', oid::regprocedure::text, pg_get_functiondef(oid),
      concat(pg_get_function_arguments(oid), ' RETURNS ', pg_get_function_result(oid))
    FROM pg_proc WHERE pronamespace = 'public'::regnamespace
    UNION ALL
    SELECT tableoid, oid, 'TRIGGER', format('%I ON %s', tgname, tgrelid::regclass),
      ROW(pg_get_triggerdef(oid), tgenabled)::text, NULL
    FROM pg_trigger WHERE NOT tgisinternal AND tgparentid = 0
    UNION ALL
    SELECT tableoid, oid, 'POLICY', format('%I ON %s', polname, polrelid::regclass),
      ROW(polcmd, polpermissive, polroles, pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))::text, NULL
    FROM pg_policy
  ) AS object (catalog, id, kind, name, definition, signature)
  ORDER BY id`;

/** @type {(client: import('pg').Client) => Promise<CodeObject[]>} in the order of their creation */
export const readCatalog = async (client) => (await client.query(OBJECTS)).rows;

/** @type {(objects: CodeObject[], others: CodeObject[], field: keyof CodeObject) => CodeObject[]} those that `others` lacks, or has with another value of `field` */
export const differing = (objects, others, field) =>
  objects.filter(
    (object) => !others.some((other) => other.name === object.name && other[field] === object[field]),
  );

/** @type {(object: { kind: string }) => boolean} */
export const isFunction = ({ kind }) => kind === 'FUNCTION';
