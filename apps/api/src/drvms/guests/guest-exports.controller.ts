import { CopyOfGuest, DiskCopy, DiskNumber, DiskPart, requireFeature } from '@drvs/contracts';
import { Get, Param, Put, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { requirePermission } from '../../platform/access/permissions.js';
import { AuditService } from '../../platform/audit/audit.service.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { OCTET_STREAM } from '../../platform/http/binary-body.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import type { DrvmRow } from '../model/drvm-view.js';
import { PrimaryService } from '../processes/primary.service.js';
import { GuestDisks } from './guest-disks.js';

const DownloadQuery = z.object({
  part: DiskPart.default('disk').describe('`firmware` is the flash of a UEFI guest, with its variables'),
  disk: z.coerce.number().pipe(DiskNumber).default(1).describe('Which of several disks'),
});
const problems = ['StateConflict', 'ContainerUnreachable', 'NodeUnreachable'] as const;

@RestController('api/v1/drvms/:drvm/guests/:guest/exports', 'processes')
export class GuestExportsController {
  constructor(
    private readonly primary: PrimaryService,
    private readonly disks: GuestDisks,
    private readonly audit: AuditService,
  ) {}

  @Put(':id')
  @Endpoint({
    summary: "Prepare an export of a guest's disk",
    description:
      'The client chooses a UUID as the id, and repeats the request until `isReady`. The export then waits for 15 minutes.',
    response: DiskCopy,
    problems,
  })
  async prepare(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('guest') guest: string,
    @Param('id') copy: string,
  ): Promise<DiskCopy> {
    return this.disks.call(
      await this.#find(actor, drvm),
      'guest.copyDisk',
      CopyOfGuest.parse({ guest, copy }),
    );
  }

  @Get(':id')
  @Endpoint({ summary: 'Download an export as a qcow2 file, once', media: { type: OCTET_STREAM }, problems })
  async download(
    @CurrentActor() actor: Actor,
    @Param('drvm') reference: string,
    @Param('guest') guest: string,
    @Param('id') copy: string,
    @ParsedQuery(DownloadQuery) { part, disk }: z.infer<typeof DownloadQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const drvm = await this.#find(actor, reference);
    const asked = CopyOfGuest.parse({ guest, copy });
    await this.audit.record(actor, 'guest.export', `drvm/${drvm.name}`, drvm.tenantId, {
      guest,
      part,
      ...(disk > 1 && { disk }),
    });
    const { sizeBytes, bytes } = await this.disks.read(drvm, asked, { part, disk }, hangUpSignal(reply));
    await reply
      .headers(
        attachmentHeaders(
          `${drvm.name}-${guest}${disk > 1 ? `-disk${disk}` : ''}.${part === 'disk' ? 'qcow2' : 'fd'}`,
          OCTET_STREAM,
        ),
      )
      .header('content-length', sizeBytes)
      .send(bytes);
  }

  /** A disk holds what only root in the guest may read, so viewing the DRVM is not enough. */
  async #find(actor: Actor, reference: string): Promise<DrvmRow> {
    requirePermission(actor, 'process:write');
    requirePermission(actor, 'file:read');
    const drvm = await this.primary.find(actor, reference, 'use');
    requireFeature(drvm.dvos, 'guests');
    return drvm;
  }
}
