/** A DRVM names its image as `name@digest`, so that a backup or an adoption never gets other files under the same name. */
import {
  capabilitiesOf,
  DiskFacts,
  DrvsError,
  type GuestHardware,
  HOST_IMAGE,
  isDiskImage,
  msg,
} from '@drvs/contracts';
import type { Image } from '../../gen/client.js';
import type { Transaction } from '../../platform/database/database.js';

export const pinnedName = ({ name, digest }: { name: string; digest: string }): string => `${name}@${digest}`;

export const digestOf = (image: string | null): string | null => image?.split('@')[1] ?? null;

interface ImageRequest extends Partial<GuestHardware> {
  dvos: string;
  image?: string;
  diskGiB?: number;
  guests?: number;
}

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
export async function withPinnedImage<Request extends ImageRequest>(
  tx: Pick<Transaction, 'image'>,
  tenant: { id: string; name: string },
  request: Request,
): Promise<Request> {
  const { dvos, image } = request;
  if (capabilitiesOf(dvos).guests && (image ?? HOST_IMAGE) === HOST_IMAGE) requireDefaultHardware(request);
  if (image === undefined) return request;
  if (!capabilitiesOf(dvos).nativePrograms) {
    throw new DrvsError('InvalidInput', msg`a ${dvos} DRVM has no image`, {
      field: 'image',
      hint: 'Add --dvos linux.',
    });
  }
  if (image === HOST_IMAGE) return { ...request, image: undefined };
  const row = await findNamedImage(tx, tenant.id, image);
  if (row === undefined) throw noImage(tenant.name, image);
  requireImageFor(dvos, row);
  const disk = DiskFacts.safeParse(row.disk).data;
  return { ...request, ...(disk && hardwareFor(request, disk)), image: pinnedName(row) };
}

/** @param image NAME or NAME@DIGEST */
export async function findNamedImage(
  tx: Pick<Transaction, 'image'>,
  tenantId: string,
  image: string,
): Promise<Image | undefined> {
  const [name, digest] = image.split('@');
  const rows = await tx.image.findMany({ where: { tenantId, ...(digest ? { digest } : { name }) } });
  return rows.find((one) => one.name === name) ?? rows[0];
}

export function requireDefaultHardware({
  firmware,
  diskBus,
  networkCard,
  osType,
  cdrom,
}: Partial<GuestHardware>): void {
  if (osType === 'windows')
    throw new DrvsError('InvalidInput', 'the default image is not Windows', {
      field: 'image',
      hint: 'Choose an image that you have imported.',
    });
  if (firmware !== 'uefi' && diskBus !== 'sata' && networkCard !== 'e1000' && !cdrom) return;
  throw new DrvsError('InvalidInput', 'the default image boots only with BIOS and virtio', {
    field: 'image',
    hint: 'Choose an image that you have imported.',
  });
}

/** The image's hardware, unless the request names other. @throws DrvsError InvalidInput if its disk is too small */
function hardwareFor(request: ImageRequest, disk: DiskFacts): GuestHardware {
  const {
    firmware = disk.firmware,
    diskBus = disk.diskBus,
    networkCard = disk.networkCard,
    osType = disk.osType,
    cdrom = disk.cdrom,
  } = request;
  const neededGiB = Math.ceil((disk.virtualBytes * (request.guests ?? 1)) / 2 ** 30);
  if (cdrom || (request.diskGiB ?? neededGiB) >= neededGiB)
    return { firmware, diskBus, networkCard, osType, cdrom };
  throw new DrvsError('InvalidInput', msg`the image needs ${neededGiB} GiB of disk`, {
    field: 'diskGiB',
    hint: msg`Add --disk ${neededGiB}Gi.`,
  });
}

export function requireImageFor(dvos: string, image: { name: string; files: number }): void {
  if (isDiskImage(image) === (capabilitiesOf(dvos).guests === true)) return;
  const kind = isDiskImage(image) ? 'vm' : 'linux';
  throw new DrvsError('InvalidInput', msg`the image ${image.name} is for ${kind} DRVMs`, {
    field: 'image',
    hint: msg`Use it with --dvos ${kind}.`,
  });
}
