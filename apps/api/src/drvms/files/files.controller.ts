import { posix } from 'node:path';
import { Readable } from 'node:stream';
import { DrvsError, FileStat, ModeChange, ModeRule, msg, TextFileView } from '@drvs/contracts';
import { Delete, Get, type OnModuleInit, Param, Post, Put, Req, Res } from '@nestjs/common';
import { HttpAdapterHost } from '@nestjs/core';
import { ApiConsumes } from '@nestjs/swagger';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { attachmentHeaders } from '../../platform/http/attachment.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { ParsedBody, ParsedQuery } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController } from '../../platform/openapi/endpoint.js';
import { ON_FIRST_USE } from '../../platform/openapi/problems.js';
import { MakeDirectory, Path, Rename, SaveText, SetMode } from './file-requests.js';
import { FilesService } from './files.service.js';
import { TextFilesService } from './text-files.service.js';

const STREAM = 'application/octet-stream';
const StatQuery = z.object({
  path: Path,
  list: z.stringbool().default(false),
  stat: z.stringbool().default(false),
});
const ReadQuery = z.object({ path: Path });
const DownloadQuery = ReadQuery.extend({
  checkFrom: z.coerce
    .number()
    .int()
    .min(0)
    .optional()
    .describe(
      'Send nothing, but read the file from this byte on: a problem then says why a download broke off',
    ),
});
const WriteQuery = z.object({
  path: Path.refine((path) => !path.endsWith('/'), 'expected a file, not a directory'),
  parents: z.stringbool().default(false),
  mode: z
    .string()
    .regex(/^(0o?)?[0-7]{1,4}$/, 'octal, for instance 644')
    .transform((octal) => Number.parseInt(octal.replace(/^0o/, ''), 8))
    .optional()
    .describe('Default: that of the file that it replaces, or 644'),
  modes: ModeRule.optional(),
  replace: z.stringbool().default(true).describe('With false, a file that exists is refused'),
});
const RemoveQuery = z.object({ path: Path, recursive: z.stringbool().default(false) });
const FileList = z.object({ items: z.array(FileStat), nextCursor: z.null() });
const PROBLEMS = [...ON_FIRST_USE, 'AlreadyExists', 'InsufficientResources'] as const;

@RestController('api/v1/drvms/:drvm/files', 'files')
export class FilesController implements OnModuleInit {
  constructor(
    private readonly files: FilesService,
    private readonly texts: TextFilesService,
    private readonly adapter: HttpAdapterHost,
  ) {}

  /** Uploads are read as they come, not gathered in memory first. */
  onModuleInit(): void {
    const fastify = this.adapter.httpAdapter.getInstance<FastifyInstance>();
    if (!fastify.hasContentTypeParser(STREAM)) {
      fastify.addContentTypeParser(STREAM, (_request, _payload, done) => done(null, undefined));
    }
  }

  @Get()
  @Endpoint({
    summary: 'List a directory (list=true), or show one file (stat=true)',
    response: z.union([FileList, FileStat]),
    problems: PROBLEMS,
    description: "Returns a page of files with list=true, otherwise the file's own entry.",
  })
  async look(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(StatQuery) { path, list }: z.infer<typeof StatQuery>,
  ): Promise<FileStat | z.infer<typeof FileList>> {
    if (!list) return this.files.stat(actor, drvm, path);
    return { items: await this.files.list(actor, drvm, path), nextCursor: null };
  }

  @Get('content')
  @Endpoint({ summary: 'Download a file', media: { type: STREAM }, problems: PROBLEMS })
  async read(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(DownloadQuery) { path, checkFrom }: z.infer<typeof DownloadQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const pieces = await this.files.read(actor, drvm, path, hangUpSignal(reply), checkFrom);
    if (checkFrom !== undefined) for await (const _ of pieces);
    await reply
      .headers(attachmentHeaders(posix.basename(path), STREAM))
      .header('x-content-type-options', 'nosniff')
      .send(Readable.from(pieces, { objectMode: false, highWaterMark: 1 }));
  }

  @Put('content')
  @ApiConsumes(STREAM)
  @Endpoint({
    summary: 'Write a file atomically',
    description:
      'With personal accounts, a file that would lose its owner or its hard links is overwritten in place, once all its content has arrived.',
    response: FileStat,
    problems: [...PROBLEMS, 'PayloadTooLarge'],
  })
  async write(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(WriteQuery) query: z.infer<typeof WriteQuery>,
    @Req() request: FastifyRequest,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<FileStat> {
    const type = request.headers['content-type']?.split(';', 1)[0]?.trim();
    if (type !== STREAM) {
      throw new DrvsError('InvalidInput', msg`The content type is ${type ?? msg`missing`}`, {
        hint: msg`Send the bytes as they are, with Content-Type: ${STREAM}.`,
        field: 'Content-Type',
      });
    }
    const announced = request.headers['content-length'];
    const announcedBytes = announced === undefined ? null : Number(announced);
    try {
      return await this.files.write(
        actor,
        drvm,
        { ...query, announcedBytes },
        request.raw,
        hangUpSignal(reply),
      );
    } catch (error) {
      // What of the body has not been read would otherwise be taken for the connection's next request.
      if (!request.raw.complete) void reply.header('connection', 'close');
      throw error;
    }
  }

  @Get('text')
  @Endpoint({ summary: 'Read the first 1 MiB of a file as text', response: TextFileView, problems: PROBLEMS })
  readText(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(ReadQuery) { path }: z.infer<typeof ReadQuery>,
  ): Promise<TextFileView> {
    return this.texts.read(actor, drvm, path);
  }

  @Put('text')
  @Endpoint({
    summary: 'Save an edited text file, unless it has changed since it was read',
    response: TextFileView,
    problems: [...PROBLEMS, 'StaleGeneration'],
  })
  saveText(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(SaveText) request: SaveText,
  ): Promise<TextFileView> {
    return this.texts.save(actor, drvm, request);
  }

  @Post('directories')
  @Endpoint({
    summary: 'Create a directory',
    response: FileStat,
    status: 201,
    problems: PROBLEMS,
    idempotent: true,
  })
  makeDirectory(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(MakeDirectory) { path, parents }: z.infer<typeof MakeDirectory>,
  ): Promise<FileStat> {
    return this.files.makeDirectory(actor, drvm, path, parents);
  }

  @Post('rename')
  @Endpoint({ summary: 'Rename a file', response: FileStat, problems: PROBLEMS, idempotent: true })
  rename(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(Rename) request: Rename,
  ): Promise<FileStat> {
    return this.files.rename(actor, drvm, request);
  }

  @Put('mode')
  @Endpoint({
    summary: 'Change the mode of your file or directory, in a DRVM whose people have accounts',
    response: ModeChange,
    problems: PROBLEMS,
  })
  setMode(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(SetMode) request: SetMode,
  ): Promise<ModeChange> {
    return this.files.setMode(actor, drvm, request);
  }

  @Delete()
  @Endpoint({
    summary: 'Remove a file, or with recursive a directory',
    status: 204,
    problems: PROBLEMS,
    idempotent: true,
  })
  remove(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(RemoveQuery) { path, recursive }: z.infer<typeof RemoveQuery>,
  ): Promise<void> {
    return this.files.remove(actor, drvm, path, recursive);
  }
}
