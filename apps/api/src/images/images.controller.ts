import { ImageView, type OperationView, type Page } from '@drvs/contracts';
import { Delete, Get, Param, Post, Req, Res } from '@nestjs/common';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Actor } from '../platform/access/actor.js';
import { CurrentActor } from '../platform/access/current-actor.js';
import { OCTET_STREAM, requireOctetStream } from '../platform/http/binary-body.js';
import { hangUpSignal } from '../platform/http/hang-up.js';
import { ParsedBody, ParsedQuery } from '../platform/http/zod.pipe.js';
import { Endpoint, pageResponse, RestController, STARTS_OPERATION } from '../platform/openapi/endpoint.js';
import { BuildImage, CaptureImage, ImageQuery, ImportImage, PullImage } from './image-requests.js';
import { ImagesService } from './images.service.js';

const problems = ['AlreadyExists', 'NodeUnreachable', 'NotFound', 'OperationUnderWay'] as const;

@RestController('api/v1/images', 'images')
export class ImagesController {
  constructor(private readonly images: ImagesService) {}

  @Get()
  @Endpoint({ summary: 'List images', response: pageResponse(ImageView), problems: ['NotFound'] })
  list(@CurrentActor() actor: Actor, @ParsedQuery(ImageQuery) query: ImageQuery): Promise<Page<ImageView>> {
    return this.images.list(actor, query);
  }

  @Post('import')
  @ApiConsumes(OCTET_STREAM)
  @Endpoint({
    summary: 'Import an image',
    description: `The body (${OCTET_STREAM}) is a tar archive of an OCI layout, of \`docker save\`, or of a root: plain, gzip, xz or zstd. For vm it is a disk, an OVA or an ISO.`,
    ...STARTS_OPERATION,
    idempotent: false,
    problems: [...problems, 'PayloadTooLarge', 'QuotaExceeded', 'InsufficientResources', 'Timeout'],
  })
  async import(
    @CurrentActor() actor: Actor,
    @ParsedQuery(ImportImage) image: ImportImage,
    @Req() request: FastifyRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<OperationView> {
    requireOctetStream(request);
    const { raw, headers } = request;
    try {
      const archive = raw.iterator({ destroyOnReturn: false });
      return await this.images.import(
        actor,
        image,
        archive,
        Number(headers['content-length'] ?? 0),
        hangUpSignal(reply),
      );
    } finally {
      // A client that is still sending would see a reset connection instead of the refusal.
      raw.resume();
    }
  }

  @Post('capture')
  @Endpoint({ summary: "Make an image of a guest's disk", ...STARTS_OPERATION, problems })
  capture(
    @CurrentActor() actor: Actor,
    @ParsedBody(CaptureImage) request: CaptureImage,
  ): Promise<OperationView> {
    return this.images.capture(actor, request);
  }

  @Post('pull')
  @Endpoint({ summary: 'Pull an image from an allowed registry', ...STARTS_OPERATION, problems })
  pull(@CurrentActor() actor: Actor, @ParsedBody(PullImage) request: PullImage): Promise<OperationView> {
    return this.images.pull(actor, request);
  }

  @Post('build')
  @Endpoint({
    summary: 'Build an image by running commands on another',
    description: "The commands' output is in the operation's log.",
    ...STARTS_OPERATION,
    problems,
  })
  build(@CurrentActor() actor: Actor, @ParsedBody(BuildImage) request: BuildImage): Promise<OperationView> {
    return this.images.build(actor, request);
  }

  @Get(':image')
  @Endpoint({ summary: 'Show an image', response: ImageView })
  show(@CurrentActor() actor: Actor, @Param('image') image: string): Promise<ImageView> {
    return this.images.show(actor, image);
  }

  @Delete(':image')
  @Endpoint({
    summary: 'Delete an image that no DRVM uses',
    ...STARTS_OPERATION,
    problems: ['StateConflict'],
  })
  remove(@CurrentActor() actor: Actor, @Param('image') image: string): Promise<OperationView> {
    return this.images.remove(actor, image);
  }
}
