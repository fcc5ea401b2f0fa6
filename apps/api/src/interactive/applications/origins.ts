/** Each application of each DRVM has an origin of its own, and none is ever given to another. */

import { DrvsError } from '@drvs/contracts';
import { ApplicationsUrl } from '../../platform/config/applications-url.js';
import type { Transaction } from '../../platform/database/database.js';

const LOCAL_HOSTS = ['localhost', '127.0.0.1', '[::1]'];

/** @param portal as the caller reached it. @throws DrvsError StateConflict if applications have no origin */
export async function originOf(
  tx: Transaction,
  setting: ApplicationsUrl | undefined,
  portal: URL,
  drvmId: string,
  application: string,
): Promise<URL> {
  const label = `${application}-${drvmId.replaceAll('-', '')}`;
  if (setting === undefined && LOCAL_HOSTS.includes(portal.hostname))
    return new URL(`${portal.protocol}//${label}.localhost:${portal.port}`);
  // Ports of one host share its cookies.
  if (setting === undefined || (setting.lastPort !== undefined && setting.hostname === portal.hostname))
    throw new DrvsError('StateConflict', 'applications need a host name other than that of the portal', {
      hint: 'Ask the operator to set DRVS_APPLICATIONS_URL.',
    });
  if (setting.lastPort === undefined) return new URL(`https://${label}.${setting.hostname}:${setting.port}`);
  return new URL(`https://${setting.hostname}:${await portOf(tx, setting, label)}`);
}

async function portOf(
  tx: Transaction,
  { hostname, port: first, lastPort }: ApplicationsUrl,
  label: string,
): Promise<number> {
  await tx.$executeRaw`SELECT pg_advisory_xact_lock(hashtext('drvs.application-ports'))`;
  const [row] = await tx.$queryRaw<{ port: number }[]>`
    SELECT n AS port FROM generate_series(${first}::int, ${lastPort}::int) n
      LEFT JOIN application_port p ON p.hostname = ${hostname} AND p.port = n
    WHERE coalesce(p.label, ${label}) = ${label} ORDER BY p.label NULLS LAST, n LIMIT 1`;
  if (row === undefined)
    throw new DrvsError('InsufficientResources', 'all ports for applications have been used', {
      hint: 'Ask the operator to give DRVS_APPLICATIONS_URL more ports, or a new host name.',
    });
  await tx.$executeRaw`INSERT INTO application_port VALUES (${hostname}, ${row.port}, ${label}) ON CONFLICT DO NOTHING`;
  return row.port;
}
