import { PassThrough } from 'node:stream';
import { DiskFacts, DrvsError, messageOf, msg } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import type { AgentCalls } from '../../cluster/agents/agent-link.js';
import { digestOf, pinnedName } from '../../drvms/model/drvm-image.js';
import { imageRepository } from '../../images/image.repository.js';
import { roomFor } from '../../images/image-room.js';
import { uploadImage } from '../../images/image-upload.js';
import { IMAGE_TRANSFER_MS, missingImages } from '../../images/missing-images.js';
import { type Actor, actorLabel } from '../../platform/access/actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { Database, type Transaction } from '../../platform/database/database.js';
import { lockTenant } from '../../platform/database/lock-tenant.js';
import { newId } from '../../platform/database/new-id.js';
import { SettingsService } from '../../platform/settings/settings.service.js';
import { BackupCatalog } from '../repository/backup-catalog.js';
import type { Restic } from '../repository/restic.js';
import type { Manifest, StoredImage } from '../repository/stored-backup.js';
import { readImage, writeImage } from '../repository/stored-image.js';
import type { BackupStep } from './backup-step.js';

/** A manifest is an argument of restic, and Linux limits each to 128 KiB. The image's archive has its environment anyway. */
const MAX_DESCRIPTION_BYTES = 32_768;

const noCopy = (image: string, drvm: string, backup: string): DrvsError =>
  new DrvsError(
    'NotFound',
    msg`the image ${image} of ${drvm} is not in the storage pool, and no backup holds it`,
    {
      field: 'image',
      hint: msg`Backups of DRVS 0.2.0 hold no images. Import the same archive under another name, or copy images/ back from the old pool, and restore again. Or get the files with another image: \`drvs backup restore ${backup} --as NAME --image OTHER\`.`,
    },
  );

/** Copies the images of DRVMs between the storage pool and the backup repository. */
@Injectable()
export class ImageBackups {
  constructor(
    private readonly database: Database,
    private readonly catalog: BackupCatalog,
    private readonly settings: SettingsService,
    private readonly audit: AuditService,
  ) {}

  /** Stores the DRVM's image unless the repository has an intact copy. One that the pool lacks must not cost the DRVM's files. */
  async store(
    step: BackupStep,
    restic: Restic,
    onWarning: (text: string) => void,
  ): Promise<StoredImage | undefined> {
    const row = await this.#imageOf(step);
    if (row === null) return undefined;
    const { name, digest, files, architecture, source, origin, environment, commands } = row;
    const isShort = Buffer.byteLength(JSON.stringify([environment, commands])) <= MAX_DESCRIPTION_BYTES;
    const description = isShort ? { environment, commands } : { environment: [], commands: [] };
    const facts = {
      name,
      digest,
      files,
      architecture,
      source,
      origin,
      sizeBytes: Number(row.sizeBytes),
      disk: DiskFacts.safeParse(row.disk).data,
      ...description,
    };
    const [copy] = await this.catalog.copiesOf(digest, { isForeign: false });
    if (copy && (await this.#isIntact(step, restic, copy))) return { ...facts, snapshot: copy.snapshot };
    const { clusterId } = await this.catalog.state();
    const [agent, { signal }] = [await step.imageAgent(), step];
    try {
      return {
        ...facts,
        snapshot: await writeImage(restic, clusterId, digest, download(agent, digest, signal)),
      };
    } catch (error) {
      const { code, message, hint = '' } = DrvsError.from(error);
      if (code !== 'NotFound' && code !== 'StorageDamaged') throw error;
      onWarning(`the image ${name} is not in this backup: ${message}. ${hint}`.trim());
      return undefined;
    }
  }

  /**
   * Puts the DRVM's image back if its pool lacks it, from any backup that has it.
   * @returns its name if it did @throws DrvsError NotFound when none has
   */
  async restore(step: BackupStep, restic: Restic): Promise<string | undefined> {
    const row = await this.#imageOf(step);
    if (row === null) return undefined;
    const { id, digest, name } = row;
    const [agent, { signal }] = [await step.imageAgent(), step];
    const { name: drvm } = await step.drvm();
    const isMissing = (await missingImages(agent, [digest], { verify: true, signal })).length > 0;
    // A new image needs a file under its own id, also if another department has the same digest.
    if (!isMissing && step.work.newImage === undefined) return undefined;
    let failure: unknown = noCopy(name, drvm, step.backupId);
    for (const copy of await this.catalog.copiesOf(digest)) {
      step.context.log(msg`restoring the image ${name} from the snapshot ${copy.snapshot.slice(0, 8)}`);
      try {
        await upload(agent, restic, copy, id, signal);
        return name;
      } catch (error) {
        if (!['BackupFailed', 'BackupDamaged'].includes(DrvsError.from(error).code)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  /**
   * Records the image of a backup in a department that has none of its digest, so that a DRVM can be created on it. The restore
   * then stores its files. @returns its id, if it is new
   */
  async record(
    actor: Actor,
    tenant: { id: string; name: string },
    manifest: Manifest,
  ): Promise<string | undefined> {
    const original = manifest.drvm!;
    const { image: pinned } = original.request;
    const digest = digestOf(typeof pinned === 'string' ? pinned : null);
    if (digest === null) return undefined;
    const [copy] = original.image
      ? [original.image]
      : await this.catalog.copiesOf(digest, { tenantId: original.tenantId });
    const maxMiB = await this.settings.get('images.maxMiB');
    return this.database.system(async (tx) => {
      await lockTenant(tx, tenant.id);
      const where = { tenantId: tenant.id };
      if (await tx.image.count({ where: { ...where, digest } })) return undefined;
      if (copy === undefined) throw noCopy(String(pinned).split('@')[0]!, original.name, manifest.id);
      requirePermission(actor, 'image:write');
      const room = await roomFor(tx, tenant.id, maxMiB);
      if (copy.sizeBytes > room.bytes) throw room.exceeded();
      const { snapshot: _, ...facts } = copy;
      const isTaken = (await tx.image.count({ where: { ...where, name: copy.name } })) > 0;
      const name = isTaken ? `${copy.name.slice(0, 50)}-${digest.slice(-12)}` : copy.name;
      const { id } = await imageRepository.create(tx, {
        ...facts,
        ...where,
        id: newId(),
        name,
        createdBy: actorLabel(actor),
      });
      await this.audit.append(tx, actor, 'image.restore', `image/${name}`, tenant.id, { digest });
      return id;
    });
  }

  /** Takes `record` back, unless another DRVM has been created on the image meanwhile. */
  async forget(tx: Transaction, id: string): Promise<void> {
    const row = await tx.image.findUnique({ where: { id } });
    if (row === null) return;
    await lockTenant(tx, row.tenantId);
    const users = await tx.drvm.count({ where: { tenantId: row.tenantId, image: pinnedName(row) } });
    if (users === 0) await imageRepository.remove(tx, id);
  }

  /** Whether a restore that is rolled back has stored the files of its new image, which then stays. */
  async isStored(step: BackupStep): Promise<boolean> {
    const row = await this.#imageOf(step);
    return row !== null && (await missingImages(await step.imageAgent(), [row.digest])).length === 0;
  }

  async #imageOf(step: BackupStep) {
    const { image, tenantId } = await step.drvm();
    const digest = digestOf(image);
    if (digest === null) return null;
    const rows = await this.database.unrestricted.image.findMany({ where: { tenantId, digest } });
    return rows.find((row) => pinnedName(row) === image) ?? rows[0] ?? null;
  }

  async #isIntact(step: BackupStep, restic: Restic, copy: StoredImage): Promise<boolean> {
    try {
      await this.catalog.verifyImage(restic, copy, true);
      return true;
    } catch (error) {
      step.signal.throwIfAborted();
      step.context.log(msg`the image is stored again: ${messageOf(error)}`);
      return false;
    }
  }
}

async function* download(agent: AgentCalls, digest: string, outer: AbortSignal): AsyncGenerator<Uint8Array> {
  const ended = new AbortController();
  const signal = AbortSignal.any([outer, ended.signal]);
  const stream = new PassThrough({ highWaterMark: 2 ** 20 });
  const onChunk = (_: unknown, bytes: Uint8Array) =>
    new Promise<void>((resolve) => stream.write(bytes, () => resolve()));
  agent.call('image.read', { digest }, { signal, onChunk, timeoutMs: IMAGE_TRANSFER_MS }).then(
    () => stream.end(),
    (error: Error) => stream.destroy(error),
  );
  try {
    yield* stream;
  } finally {
    ended.abort();
  }
}

/** Under an id of its own, as several restores may need the image at once. */
async function upload(
  agent: AgentCalls,
  restic: Restic,
  copy: StoredImage,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const upload = newId();
  try {
    await readImage(restic, copy, (data) => uploadImage(agent, upload, data, null, signal));
    await agent.call(
      'image.restore',
      { upload, id, digest: copy.digest },
      { signal, timeoutMs: IMAGE_TRANSFER_MS },
    );
  } catch (error) {
    // A node that is away removes its uploads by itself.
    await agent.call('image.delete', { id: upload }).catch(() => undefined);
    throw error;
  }
}
