/** A DRVM names its image as `name@digest`, so that a backup or an adoption never gets other files under the same name. */
import { capabilitiesOf, DrvsError, HOST_IMAGE, isDiskImage, msg } from '@drvs/contracts';
import type { Transaction } from '../../platform/database/database.js';

export const pinnedName = ({ name, digest }: { name: string; digest: string }): string => `${name}@${digest}`;

export const digestOf = (image: string | null): string | null => image?.split('@')[1] ?? null;

export const noImage = (tenant: string, image: string): DrvsError =>
  new DrvsError('NotFound', msg`the department ${tenant} has no image ${image}`, {
    field: 'image',
    hint: image.includes('@')
      ? 'Import the same archive again, under any name, or choose another image with --image.'
      : 'See `drvs image list`.',
  });

/**
 * The request with its image as `name@digest`, or without one for the built-in image. With a digest, the name may differ.
 * @throws DrvsError NotFound, InvalidInput
 */
export async function withPinnedImage<Request extends { dvos: string; image?: string }>(
  tx: Pick<Transaction, 'image'>,
  tenant: { id: string; name: string },
  request: Request,
): Promise<Request> {
  const { dvos, image } = request;
  if (image === undefined) return request;
  if (!capabilitiesOf(dvos).nativePrograms) {
    throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM has no image`, {
      field: 'image',
      hint: 'Add --dvos linux.',
    });
  }
  if (image === HOST_IMAGE) return { ...request, image: undefined };
  const [name, digest] = image.split('@');
  const rows = await tx.image.findMany({
    where: { tenantId: tenant.id, ...(digest ? { digest } : { name }) },
  });
  const row = rows.find((one) => one.name === name) ?? rows[0];
  if (row === undefined) throw noImage(tenant.name, image);
  requireImageFor(dvos, row);
  return { ...request, image: pinnedName(row) };
}

export function requireImageFor(dvos: string, image: { name: string; files: number }): void {
  if (isDiskImage(image) === (capabilitiesOf(dvos).guests === true)) return;
  const kind = isDiskImage(image) ? 'vm' : 'linux';
  throw new DrvsError('InvalidInput', msg`the image ${image.name} is for ${kind} DRVMs`, {
    field: 'image',
    hint: msg`Use it with --dvos ${kind}.`,
  });
}
