import { DiskFacts, DrvsError, type ImageView, msg } from '@drvs/contracts';
import { sliceRepository } from '../cluster/slices/slice.repository.js';
import { pinnedName } from '../drvms/model/drvm-image.js';
import type { Image, Prisma } from '../gen/client.js';
import type { Transaction } from '../platform/database/database.js';
import { byTenantReference } from '../platform/http/reference.js';

export const WITH_TENANT = { tenant: { select: { name: true } } } as const;
export type ImageRow = Prisma.ImageGetPayload<{ include: typeof WITH_TENANT }>;

/** The specs of a department's DRVMs list its images. */
async function withNewSpecs(tx: Transaction, image: Image): Promise<Image> {
  await sliceRepository.renewSpecsOfLinuxDrvms(tx, image.tenantId);
  return image;
}

export const imageRepository = {
  create: async (tx: Transaction, data: Prisma.ImageUncheckedCreateInput): Promise<Image> =>
    withNewSpecs(tx, await tx.image.create({ data })),
  remove: async (tx: Transaction, id: string): Promise<Image> =>
    withNewSpecs(tx, await tx.image.delete({ where: { id } })),
};

/** By id, by name, or by `tenant~name`. @throws DrvsError NotFound, also for what the actor may not see */
export async function findImage(tx: Transaction, reference: string, tenantId?: string): Promise<ImageRow> {
  const [row, other] = await tx.image.findMany({
    where: { tenantId, ...byTenantReference(reference) },
    include: WITH_TENANT,
    take: 2,
  });
  if (!row)
    throw new DrvsError('NotFound', msg`there is no image ${reference}`, { hint: 'See `drvs image list`.' });
  if (!other) return row;
  throw new DrvsError('InvalidInput', msg`several departments have an image named ${reference}`, {
    field: 'image',
    hint: msg`Name it with its department, for instance ${row.tenant.name}~${row.name}.`,
  });
}

export async function imageViews(tx: Transaction, rows: readonly ImageRow[]): Promise<ImageView[]> {
  const drvms = await tx.drvm.findMany({
    where: { image: { in: rows.map(pinnedName) } },
    select: { name: true, tenantId: true, image: true },
    orderBy: { name: 'asc' },
  });
  return rows.map(({ tenantId, tenant, sizeBytes, createdAt, ...row }) => ({
    ...row,
    disk: DiskFacts.safeParse(row.disk).data,
    tenant: tenant.name,
    sizeBytes: Number(sizeBytes),
    drvms: drvms
      .filter((drvm) => drvm.tenantId === tenantId && drvm.image === pinnedName(row))
      .map(({ name }) => name),
    createdAt: createdAt.toISOString(),
  }));
}

export const nameTaken = (tenant: string, name: string): DrvsError =>
  new DrvsError('AlreadyExists', msg`the department ${tenant} has an image named ${name}`, {
    field: 'name',
    hint: 'Choose another name. The same archive under another name also repairs an image whose files are missing.',
  });
