import {
  DrvsError,
  HOST_IMAGE,
  hardwareOf,
  type ImageSource,
  type ImageView,
  msg,
  type OperationView,
  type Page,
  requireFeature,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../cluster/agents/agent-links.js';
import { pinnedName, requireImageFor } from '../drvms/model/drvm-image.js';
import { findAccessibleDrvm, findDrvm } from '../drvms/model/drvm-view.js';
import { vmSpecOf } from '../drvms/model/vm-spec.js';
import { requireAllowedDvos } from '../identity/tenants/allowed-dvos.js';
import { findTenant, readTenant } from '../identity/tenants/tenants.service.js';
import { OperationsService } from '../operations/operations.service.js';
import { type Actor, actorLabel } from '../platform/access/actor.js';
import { requirePermission } from '../platform/access/permissions.js';
import { Database, type Transaction } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { newId } from '../platform/database/new-id.js';
import { recordEvent } from '../platform/events/record-event.js';
import { keyset } from '../platform/http/paging.js';
import { SettingsService } from '../platform/settings/settings.service.js';
import { findImage, imageRepository, imageViews, nameTaken, WITH_TENANT } from './image.repository.js';
import { ImageExecutor, type ImageWork } from './image-executor.js';
import { imageNodes } from './image-nodes.js';
import type {
  BuildImage,
  CaptureImage,
  ImageQuery,
  ImportImage,
  NewImage,
  PullImage,
} from './image-requests.js';
import { roomFor } from './image-room.js';
import { uploadImage } from './image-upload.js';
import { pullSourceOf } from './registry-reference.js';

/** Per department. They use a node's CPU and disk beside what the ledger allocates. */
const MAX_IN_PROGRESS = 2;

type Owner = ImageWork['tenant'];

/** The images of departments. Row-level security shows each only its own. */
@Injectable()
export class ImagesService {
  constructor(
    private readonly database: Database,
    private readonly operations: OperationsService,
    private readonly executor: ImageExecutor,
    private readonly links: AgentLinks,
    private readonly settings: SettingsService,
  ) {}

  async list(actor: Actor, query: ImageQuery): Promise<Page<ImageView>> {
    requirePermission(actor, 'image:read');
    const page = keyset(query, 'id', 'asc', z.uuid());
    return this.database.as(actor, async (tx) => {
      const tenantId = query.tenant === undefined ? undefined : (await findTenant(tx, query.tenant)).id;
      const rows = await tx.image.findMany({
        ...page.args,
        where: { tenantId, ...page.where },
        include: WITH_TENANT,
      });
      return page.of(await imageViews(tx, rows), (view) => view);
    });
  }

  async show(actor: Actor, reference: string): Promise<ImageView> {
    requirePermission(actor, 'image:read');
    return this.database.as(
      actor,
      async (tx) => (await imageViews(tx, [await findImage(tx, reference)]))[0]!,
    );
  }

  /** Passes the archive to a node, piece by piece, and starts the operation that checks it. */
  async import(
    actor: Actor,
    { fileName, ...request }: ImportImage,
    archive: AsyncIterable<Uint8Array>,
    announcedBytes: number,
    signal: AbortSignal,
  ): Promise<OperationView> {
    const tenant = await this.#ownerOf(actor, request);
    const room = await roomFor(
      this.database.unrestricted,
      tenant.id,
      await this.settings.get('images.maxMiB'),
    );
    if (announcedBytes > room.bytes) throw room.exceeded();
    const work = await this.#workOf(request, tenant, { kind: 'import', fileName }, '');
    const agent = await this.links.reach(work.node.id, work.node.name);
    try {
      await uploadImage(await this.links.direct(agent), work.id, archive, room, signal);
      return await this.#start(actor, work);
    } catch (error) {
      await this.executor.deleteOn(work.node, work.id).catch(() => undefined);
      throw error;
    }
  }

  async capture(
    actor: Actor,
    { name, from, guest = 'guest1', asIs = false, withHomes = false }: CaptureImage,
  ): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const drvm = await findAccessibleDrvm(this.database, actor, from, 'use');
    requireFeature(drvm.dvos, 'guests', 'from');
    const tenant = await this.#ownerOf(actor, { name, tenant: drvm.tenantId });
    const work = await this.#workOf({ name }, tenant, { kind: 'import' }, `${drvm.name}/${guest}`);
    const hardware = hardwareOf({ ...vmSpecOf(drvm), cdrom: false });
    return this.#start(actor, { ...work, capture: { drvmId: drvm.id, guest, asIs, withHomes, hardware } });
  }

  async pull(actor: Actor, request: PullImage): Promise<OperationView> {
    const tenant = await this.#ownerOf(actor, request);
    const source = pullSourceOf(request.reference, await this.settings.get('images.registries'));
    return this.#start(actor, await this.#workOf(request, tenant, source, request.reference));
  }

  async build(actor: Actor, request: BuildImage): Promise<OperationView> {
    const { from, commands, environment = [], networkOf } = request;
    const tenant = await this.#ownerOf(actor, request);
    if (from === HOST_IMAGE) {
      throw new DrvsError(
        'InvalidInput',
        msg`${HOST_IMAGE} cannot be a base: it is each node's own /usr, not a stored image`,
        {
          field: 'from',
          hint: 'Import or pull a base image first. With the host image, install software in /home instead.',
        },
      );
    }
    const { base, drvm } = await this.database.as(actor, async (tx) => ({
      base: await findImage(tx, from, tenant.id),
      drvm: networkOf === undefined ? null : await findDrvm(tx, networkOf),
    }));
    if (drvm && drvm.tenantId !== tenant.id)
      throw new DrvsError('InvalidInput', msg`${drvm.name} belongs to another department`, {
        field: 'networkOf',
      });
    const source: ImageSource = {
      kind: 'build',
      base: base.digest,
      commands,
      environment,
      outbound: drvm?.outbound ?? [],
      cpuMilli: Math.round((await this.settings.get('images.buildCpu')) * 1_000),
      memoryMiB: await this.settings.get('images.buildMemoryMiB'),
    };
    requireImageFor('linux', base);
    await requireAllowedDvos(this.database.unrestricted, actor, tenant, 'linux');
    return this.#start(actor, await this.#workOf(request, tenant, source, pinnedName(base)));
  }

  /** The image is gone at once; the operation deletes its files. */
  async remove(actor: Actor, reference: string): Promise<OperationView> {
    requirePermission(actor, 'image:write');
    const { id, tenantId } = await this.database.as(actor, (tx) => findImage(tx, reference));
    const operationId = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      const [{ name, tenant, digest, drvms }] = (await imageViews(tx, [await findImage(tx, id)])) as [
        ImageView,
      ];
      if (drvms.length > 0) {
        throw new DrvsError(
          'StateConflict',
          msg`the image ${name} is used by ${drvms.slice(0, 10).join(', ')}`,
          {
            hint: 'It stays while they exist. If its files are missing, it need not be deleted: see `drvs doctor`.',
            details: { drvms },
          },
        );
      }
      await imageRepository.remove(tx, id);
      const [kind, subject, by] = ['image.delete', `image/${name}`, actorLabel(actor)] as const;
      const params = { id, name, digest };
      const text = `${by} deleted the image ${name}`;
      await recordEvent(tx, { kind: 'image.deleted', tenantId, tenant, text, data: { by, image: name } });
      return this.operations.startAudited(tx, { kind, subject, tenantId, params, actor }, { digest });
    });
    return this.operations.show(actor, operationId);
  }

  async #ownerOf(actor: Actor, { name, tenant: asked }: NewImage): Promise<Owner> {
    requirePermission(actor, 'image:write');
    const reference = asked ?? actor.tenantId;
    if (reference === null) {
      throw new DrvsError('InvalidInput', 'an image belongs to a department', {
        field: 'tenant',
        hint: 'Name it with --tenant; see `drvs tenant list`.',
      });
    }
    const tenant = await readTenant(this.database, actor, reference);
    const allow = (kind: string): Promise<void> =>
      requireAllowedDvos(this.database.unrestricted, actor, tenant, kind);
    await allow('vm').catch(() => allow('linux'));
    await requireFree(this.database.unrestricted, tenant, name);
    return tenant;
  }

  async #workOf({ name }: NewImage, tenant: Owner, source: ImageSource, origin: string): Promise<ImageWork> {
    const [node] = await imageNodes(this.database.unrestricted);
    return { id: newId(), name, tenant, node, source, origin };
  }

  async #start(actor: Actor, params: ImageWork): Promise<OperationView> {
    const { name, tenant, source, origin } = params;
    const [kind, subject, tenantId] = [`image.${source.kind}`, `image/${name}`, tenant.id] as const;
    const operationId = await this.database.system(async (tx) => {
      await lockTenant(tx, tenantId);
      await requireFree(tx, tenant, name);
      const outbound = source.kind === 'build' ? source.outbound : undefined;
      return this.operations.startAudited(
        tx,
        { kind, subject, tenantId, params, actor },
        { origin, outbound },
      );
    });
    return this.operations.show(actor, operationId);
  }
}

/** Orders changes of a tenant's images with the creation of its DRVMs. */
async function requireFree(tx: Transaction, tenant: Owner, name: string): Promise<void> {
  if (await tx.image.count({ where: { tenantId: tenant.id, name } })) throw nameTaken(tenant.name, name);
  const others = await tx.operation.findMany({
    where: {
      tenantId: tenant.id,
      kind: { in: ['image.import', 'image.pull', 'image.build'] },
      state: { in: ['queued', 'running'] },
    },
    select: { id: true, subject: true },
  });
  const same = others.find(({ subject }) => subject === `image/${name}`);
  if (!same && others.length < MAX_IN_PROGRESS) return;
  const { id } = same ?? others[0]!;
  throw new DrvsError(
    'OperationUnderWay',
    same
      ? msg`an image named ${name} is being created`
      : msg`${tenant.name} is already creating ${others.length} images, which is the limit`,
    { hint: msg`Wait for it: \`drvs op wait ${id}\`.`, details: { operation: id } },
  );
}
