import { posix } from 'node:path';
import { encodeFrame, ModeRule, RelativePath, TREE_BATCH_BYTES } from '@drvs/contracts';
import { Get, Param, Put, Req, Res } from '@nestjs/common';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { OCTET_STREAM } from '../../platform/http/binary-body.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { ON_FIRST_USE } from '../../platform/openapi/problems.js';
import { BATCH_FORMAT, readBatch } from './batch-body.js';
import { FileTreeService } from './file-tree.service.js';
import { readThrough, zipStream } from './zip.js';

/** A batch that was almost full, one more file, and the list of entries. */
const MAX_BODY_BYTES = 3 * TREE_BATCH_BYTES;
const FORMAT = `${BATCH_FORMAT} Links below that directory are not followed.`;

const ZIP = 'application/zip';

const Root = z.object({
  path: z.string().max(4_096).startsWith('/', 'a path inside the DRVM begins with /'),
});
const WriteQuery = Root.extend({
  keepModes: z.stringbool().default(false).describe('Files and directories that exist keep their modes'),
  modes: ModeRule.optional(),
});
const ArchiveQuery = Root.extend({
  check: z
    .stringbool()
    .default(false)
    .describe('Send nothing, but read all files: a problem then says why a download broke off'),
  checkAccess: z.stringbool().default(false).describe('As `check`, but read only the first MiB of each file'),
});
const PageQuery = Root.extend({ after: RelativePath.optional() });

@RestController('api/v1/drvms/:drvm/files', 'files')
export class FileTreeController {
  constructor(private readonly trees: FileTreeService) {}

  @Get('tree')
  @Endpoint({
    summary: 'Read a directory tree in batches',
    description: `${FORMAT} Its field \`next\` is the \`after\` of the next batch, or null. Files up to 1 MiB are inline.`,
    media: { type: OCTET_STREAM },
    problems: ON_FIRST_USE,
  })
  async read(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(PageQuery) { path, after }: z.infer<typeof PageQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const { result, body } = await this.trees.read(actor, drvm, path, after ?? null);
    await reply
      .header('content-type', OCTET_STREAM)
      .header('content-disposition', 'attachment')
      .send(Buffer.from(encodeFrame(result, body)));
  }

  @Get('archive')
  @Endpoint({
    summary: 'Download a directory as a ZIP archive',
    description: 'Links are stored as links. If a file cannot be read, the response breaks off.',
    media: { type: ZIP },
    problems: ON_FIRST_USE,
  })
  async archive(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(ArchiveQuery) { path, check, checkAccess }: z.infer<typeof ArchiveQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const name = posix.basename(posix.normalize(path)) || 'files';
    const entries = await this.trees.entries(actor, drvm, path, name, hangUpSignal(reply));
    if (check) await readThrough(entries);
    else if (checkAccess) for await (const _ of entries);
    await reply
      .headers(attachmentHeaders(`${name}.zip`, ZIP))
      .send(check || checkAccess ? Buffer.alloc(0) : zipStream(entries));
  }

  @Put('tree')
  @ApiConsumes(OCTET_STREAM)
  @Endpoint({
    summary: 'Write a batch of files, directories and links',
    description: `${FORMAT} The body has at most 3 MiB. A file that is not inline must exist, and gets the mode and time. With personal accounts, a file is written through a link in its place, as by \`cp\`.`,
    status: 204,
    problems: [...ON_FIRST_USE, 'AlreadyExists', 'InsufficientResources', 'PayloadTooLarge'],
  })
  async write(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(WriteQuery) { path, keepModes, modes }: z.infer<typeof WriteQuery>,
    @Req() request: FastifyRequest,
  ): Promise<void> {
    const { entries, body } = await readBatch(request, MAX_BODY_BYTES);
    await this.trees.write(actor, drvm, path, entries, body, keepModes, modes);
  }
}
