/** A DRVM names its software environment, and gets the current version of it. */
import {
  capabilitiesOf,
  DrvsError,
  type EnvironmentSpec,
  KernelName,
  msg,
  VARIABLE_PREFIX,
} from '@drvs/contracts';
import type { Prisma } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

export const WITH_CURRENT_VERSION = {
  select: {
    versions: {
      orderBy: { number: 'desc' },
      take: 1,
      select: { id: true, variables: true, requested: true, kernels: true },
    },
  },
} satisfies Prisma.EnvironmentDefaultArgs;

export function environmentSpecOf(
  name: string,
  row: Prisma.EnvironmentGetPayload<typeof WITH_CURRENT_VERSION> | null,
): EnvironmentSpec {
  const { id = null, variables = [], kernels = [], requested = [] } = row?.versions[0] ?? {};
  const declaredVariables = requested.flatMap((text) =>
    text.startsWith(VARIABLE_PREFIX) ? text.slice(VARIABLE_PREFIX.length) : [],
  );
  return {
    name,
    version: id,
    variables,
    ...(declaredVariables.length > 0 && { declaredVariables }),
    kernels: KernelName.options.filter((each) => kernels.includes(each)),
  };
}

/** @param request a DRVM's or a course's stored request */
export const environmentOf = (request: Prisma.JsonValue): string | undefined =>
  (request as { environment?: string }).environment;

/** The nodes' storage pool is mounted only in containers. */
export function requireEnvironmentKind(dvos: string): void {
  const { nativePrograms, guests } = capabilitiesOf(dvos);
  if (nativePrograms && !guests) return;
  throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM cannot have a software environment`, {
    field: 'environment',
    hint: 'Only linux DRVMs can.',
  });
}

/** @throws DrvsError NotFound, InvalidInput */
export async function requireEnvironment(
  tx: Pick<Transaction, 'environment'>,
  tenant: { id: string; name: string },
  { dvos, environment: name }: { dvos: string; environment?: string },
): Promise<void> {
  if (name === undefined) return;
  requireEnvironmentKind(dvos);
  if ((await tx.environment.count({ where: { tenantId: tenant.id, name } })) > 0) return;
  throw new DrvsError('NotFound', msg`the department ${tenant.name} has no environment ${name}`, {
    field: 'environment',
    hint: 'Build it first, or choose another.',
  });
}
