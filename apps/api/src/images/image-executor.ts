import { DrvsError, ImageSource, type OperationKind, textsFields } from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../cluster/agents/agent-links.js';
import { OperationHandlers } from '../operations/operation-handlers.js';
import { lineOfChunk } from '../operations/operation-logs.js';
import type { PlannedStep } from '../operations/operation-plan.js';
import type {
  OperationClosing,
  OperationContext,
  StepExecutor,
  StepOutcome,
} from '../operations/step-executor.js';
import type { NodeJobOptions } from '../platform/background-jobs/node-jobs.js';
import { Database } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { SettingsService } from '../platform/settings/settings.service.js';
import { imageRepository, nameTaken } from './image.repository.js';
import { Capture, ImageCapture } from './image-capture.js';
import { type ImageNode, imageNodes } from './image-nodes.js';
import { roomFor } from './image-room.js';
import { IMAGE_OPERATIONS, imageSteps } from './image-steps.js';
import { uploadImage } from './image-upload.js';

export const ImageWork = z.object({
  id: z.string(),
  name: z.string(),
  tenant: z.object({ id: z.string(), name: z.string() }),
  node: z.object({ id: z.string(), name: z.string() }),
  source: ImageSource,
  origin: z.string(),
  /** Of an import whose upload is a guest's disk. */
  capture: Capture.optional(),
});
export type ImageWork = z.infer<typeof ImageWork>;

const Deletion = ImageWork.pick({ id: true, name: true }).extend({ digest: z.string().optional() });
/** How long a node that is away is waited for. */
const RETRY_MS = 60_000;
/** The agent keeps to the time limit itself; this is for one that hangs. */
const GRACE_MS = 60_000;

/** A node does the work. The image gets its row only when its files are stored, so a failure leaves nothing. */
@Injectable()
export class ImageExecutor implements StepExecutor {
  readonly kinds = IMAGE_OPERATIONS;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly settings: SettingsService,
    private readonly captures: ImageCapture,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(kind: OperationKind): PlannedStep[] {
    return imageSteps(kind);
  }

  deadlineMs(): number {
    return RETRY_MS;
  }

  async perform(
    _step: PlannedStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    const signal = AbortSignal.any([options.signal, options.cancel ?? options.signal]);
    if (context.kind !== 'image.delete')
      return this.#create(ImageWork.parse(context.params), context, signal);
    const { id, name, digest } = Deletion.parse(context.params);
    const same =
      digest === undefined ? [] : await this.database.unrestricted.image.findMany({ where: { digest } });
    const heirs = same.length > 0 ? same.map((image) => image.id) : undefined;
    for (const node of await imageNodes(this.database.unrestricted)) await this.deleteOn(node, id, heirs);
    return { result: { image: name } };
  }

  async close({ params }: OperationContext): Promise<OperationClosing> {
    const { id, node } = ImageWork.parse(params);
    // A node that is away removes its uploads by itself.
    if ((await this.database.unrestricted.image.count({ where: { id } })) === 0)
      await this.deleteOn(node, id).catch(() => undefined);
    return { result: {}, settle: async () => {} };
  }

  async deleteOn(node: ImageNode, id: string, heirs?: string[]): Promise<void> {
    await (await this.links.reach(node.id, node.name)).call('image.delete', { id, heirs });
  }

  async #create(work: ImageWork, context: OperationContext, signal: AbortSignal): Promise<StepOutcome> {
    const { id, name, tenant, node, source, origin, capture } = work;
    const maxMiB = await this.settings.get('images.maxMiB');
    const timeoutMs = (await this.settings.get('images.timeoutMinutes')) * 60_000;
    const room = await roomFor(this.database.unrestricted, tenant.id, maxMiB);
    const agent = await this.links.reach(node.id, node.name);
    const warnings =
      capture &&
      (await this.captures.run(
        capture,
        async (bytes) => uploadImage(await this.links.direct(agent), id, bytes, room, signal),
        signal,
      ));
    const onChunk = (chunk: unknown) => context.log(lineOfChunk(chunk));
    const { result: facts } = await agent
      .call(
        'image.create',
        { id, source, maxBytes: room.bytes, timeoutMs },
        { signal, onChunk, timeoutMs: timeoutMs + GRACE_MS },
      )
      .catch((error: unknown) => {
        throw error instanceof DrvsError && error.details?.maxBytes === room.bytes ? room.exceeded() : error;
      });
    return {
      result: {
        image: name,
        imageId: id,
        digest: facts.digest,
        ...(warnings?.length && textsFields('warning', warnings)),
      },
      event: {
        kind: 'image.created',
        tenant: tenant.name,
        text: `${context.requestedBy} added the image ${name}`,
        data: { by: context.requestedBy, image: name },
      },
      settle: async (tx) => {
        await lockTenant(tx, tenant.id);
        if (await tx.image.count({ where: { tenantId: tenant.id, name } }))
          throw nameTaken(tenant.name, name);
        const left = await roomFor(tx, tenant.id, maxMiB);
        if (facts.sizeBytes > left.bytes) throw left.exceeded();
        await imageRepository.create(tx, {
          ...facts,
          disk: facts.disk && { ...facts.disk, ...capture?.hardware },
          id,
          name,
          tenantId: tenant.id,
          source: source.kind,
          origin,
          commands: source.kind === 'build' ? source.commands : [],
          createdBy: context.requestedBy,
        });
      },
    };
  }
}
