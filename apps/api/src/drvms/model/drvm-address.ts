import { CampusAddress } from '@drvs/contracts';
import { type Drvm, Prisma } from '../../gen/client.js';

export const addressOf = ({
  address,
  addressSettings,
}: Pick<Drvm, 'address' | 'addressSettings'>): CampusAddress | undefined =>
  address === null ? undefined : CampusAddress.parse({ ...(addressSettings as object), address });

export function addressColumns(campus: CampusAddress | undefined): {
  address: string | null;
  addressSettings: Prisma.InputJsonObject | typeof Prisma.DbNull;
} {
  if (campus === undefined) return { address: null, addressSettings: Prisma.DbNull };
  const { address, ...addressSettings } = campus;
  return { address, addressSettings };
}
