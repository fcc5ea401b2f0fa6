import {
  ExitStatus,
  MigrationMode,
  MigrationPreview,
  OperationView,
  ProcessRow,
  StartProcess,
  SupersededOutput,
} from '@drvs/contracts';
import { Get, Param, Post, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { z } from 'zod';
import type { Actor } from '../../platform/access/actor.js';
import { CurrentActor } from '../../platform/access/current-actor.js';
import { hangUpSignal } from '../../platform/http/hang-up.js';
import { requestKeyOf } from '../../platform/http/idempotency.interceptor.js';
import { StreamedResponse } from '../../platform/http/streamed-response.js';
import { ParsedBody, ParsedQuery, ZodPipe } from '../../platform/http/zod.pipe.js';
import { Endpoint, RestController, STARTS_OPERATION } from '../../platform/openapi/endpoint.js';
import { ON_FIRST_USE, THROUGH_CONTAINER } from '../../platform/openapi/problems.js';
import { AttachmentService } from './attachment.service.js';
import { ProcessesService } from './processes.service.js';

/** A request may wait this long at most; a client that wants to wait longer asks again. */
export const MAX_WAIT_SECONDS = 300;
const NDJSON = 'application/x-ndjson';
/**
 * A reader that waits for output gets the response headers after this long. An error can then only break the
 * connection, so a busy node has more time to refuse a reader that has not started the process itself.
 */
const HEAD_AFTER_MS = { attached: 300, following: 3_000 };
/** An empty line this often keeps proxies from closing an attached stream, and lets TCP notice a dead client. */
const KEEP_ALIVE_MS = 15_000;

const Pid = z.coerce.number().int().min(0);
const Kill = z.object({ signal: z.string().max(20).default('SIGTERM') });
const Migrate = z.object({ to: z.string().min(1).max(63), mode: MigrationMode.optional() });
const Preview = z.object({
  pids: z
    .string()
    .regex(/^\d+(,\d+){0,999}$/, 'expected at most 1,000 comma-separated numbers')
    .transform((text) => text.split(',').map(Number)),
  to: z.string().min(1).max(63),
});
const Started = z.object({ pid: z.int(), node: z.string() });
const Killed = z.object({ pid: z.int(), signal: z.string() });
const Wait = z.object({ timeoutSeconds: z.coerce.number().min(0).max(MAX_WAIT_SECONDS).default(30) });
const OutputQuery = z.object({
  offset: z.coerce.number().int().min(0).default(0),
  follow: z.stringbool().default(false),
  attached: z.stringbool().optional(),
});
const ListQuery = z.object({ ended: z.stringbool().default(false) });
const ProcessList = z.object({ items: z.array(ProcessRow), nextCursor: z.null() });
const OutputLine = z.union([
  z.object({ stream: z.string(), offset: z.int(), base64: z.string() }),
  z.object({
    exit: ExitStatus.nullable(),
    nextOffset: z.int(),
    lost: z.int(),
    superseded: SupersededOutput.optional(),
  }),
]);

@RestController('api/v1/drvms/:drvm/processes', 'processes')
export class ProcessesController {
  constructor(
    private readonly processes: ProcessesService,
    private readonly attachments: AttachmentService,
  ) {}

  @Get()
  @Endpoint({
    summary: 'List the processes of a DRVM on all its nodes',
    description: 'With `ended`, the last 20 programs that have ended instead, newest first.',
    response: ProcessList,
    problems: THROUGH_CONTAINER,
  })
  async list(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(ListQuery) { ended }: z.infer<typeof ListQuery>,
  ): Promise<z.infer<typeof ProcessList>> {
    if (ended) return { items: await this.processes.listEnded(actor, drvm), nextCursor: null };
    return { items: await this.processes.list(actor, drvm), nextCursor: null };
  }

  @Post()
  @Endpoint({
    summary: 'Start a program from the files of the DRVM',
    response: Started,
    status: 201,
    problems: [...ON_FIRST_USE, 'NotWebAssembly', 'UnsupportedModule', 'ProgramTooLarge'],
    idempotent: 'in-primary',
  })
  start(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedBody(StartProcess) request: z.infer<typeof StartProcess>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<z.infer<typeof Started>> {
    const requestKey = request.requestKey ?? requestKeyOf(reply.request);
    return this.processes.start(actor, drvm, { ...request, requestKey }, hangUpSignal(reply));
  }

  @Get('migration-preview')
  @Endpoint({
    summary: 'Preview a migration of processes to a node: its cost, warnings and blockers',
    response: MigrationPreview,
    problems: THROUGH_CONTAINER,
  })
  previewMigration(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @ParsedQuery(Preview) { pids, to }: z.infer<typeof Preview>,
  ): Promise<MigrationPreview> {
    return this.processes.previewMigration(actor, drvm, pids, to);
  }

  @Get(':pid')
  @Endpoint({ summary: 'Show a process', response: ProcessRow, problems: THROUGH_CONTAINER })
  show(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
  ): Promise<ProcessRow> {
    return this.processes.show(actor, drvm, pid);
  }

  @Post(':pid/kill')
  @Endpoint({
    summary: 'Send a signal to a process',
    response: Killed,
    problems: THROUGH_CONTAINER,
    idempotent: true,
  })
  kill(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedBody(Kill) { signal }: z.infer<typeof Kill>,
  ): Promise<z.infer<typeof Killed>> {
    return this.processes.kill(actor, drvm, pid, signal);
  }

  @Post(':pid/migrate')
  @Endpoint({
    summary: 'Move a process to another node while it runs',
    ...STARTS_OPERATION,
    problems: [...THROUGH_CONTAINER, 'MigrationUnderWay'],
  })
  async migrate(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedBody(Migrate) { to, mode }: z.infer<typeof Migrate>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<OperationView> {
    const operation = await this.processes.migrate(actor, drvm, pid, to, mode);
    void reply.header('location', `/api/v1/operations/${operation.id}`);
    return operation;
  }

  @Get(':pid/wait')
  @Endpoint({
    summary: 'Wait for a process to end; 204 on timeout',
    response: ExitStatus,
    otherResponses: { 204: null },
    problems: THROUGH_CONTAINER,
  })
  async wait(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedQuery(Wait) { timeoutSeconds }: z.infer<typeof Wait>,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<ExitStatus | undefined> {
    const signal = hangUpSignal(reply);
    const status = await this.processes.wait(actor, drvm, pid, timeoutSeconds * 1_000, signal);
    if (status === null) void reply.status(204);
    return status ?? undefined;
  }

  @Get(':pid/output')
  @Endpoint({
    summary: 'Read the output of a process',
    description:
      'JSON lines: `{stream, offset, base64}` for each chunk, then `{exit, nextOffset, lost}`. With ' +
      '`follow` the response ends when the process does. The client that started it with `attach` sets ' +
      '`attached`, and skips empty lines.',
    media: { type: NDJSON, schema: OutputLine },
    problems: THROUGH_CONTAINER,
  })
  async output(
    @CurrentActor() actor: Actor,
    @Param('drvm') drvm: string,
    @Param('pid', new ZodPipe(Pid)) pid: number,
    @ParsedQuery(OutputQuery) { offset, follow, attached }: z.infer<typeof OutputQuery>,
    @Res() reply: FastifyReply,
  ): Promise<void> {
    const signal = hangUpSignal(reply);
    const lines = new StreamedResponse(reply, { 'content-type': NDJSON }, signal);
    const write = (line: object): Promise<void> => lines.write(`${JSON.stringify(line)}\n`);
    const headAfterMs = attached ? HEAD_AFTER_MS.attached : HEAD_AFTER_MS.following;
    const headTimer = attached || follow ? setTimeout(() => lines.begin(), headAfterMs) : undefined;
    const keepAlive = attached ? setInterval(() => reply.raw.write('\n'), KEEP_ALIVE_MS) : undefined;
    const read = () =>
      this.processes.output(
        actor,
        drvm,
        { pid, offset, follow, attached },
        ({ stream, offset: at, bytes }) =>
          write({ stream, offset: at, base64: Buffer.from(bytes).toString('base64') }),
        signal,
      );
    try {
      const end = await (attached && follow
        ? this.attachments.whileReading(actor, drvm, pid, signal, read)
        : read());
      await write({ exit: end.exit, nextOffset: end.nextOffset, lost: end.lost, superseded: end.superseded });
      lines.end();
    } catch (error) {
      if (!lines.hasBegun) throw error;
      lines.breakOff();
    } finally {
      clearTimeout(headTimer);
      clearInterval(keepAlive);
    }
  }
}
