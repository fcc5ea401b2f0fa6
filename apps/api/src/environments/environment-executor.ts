import { setTimeout as delay } from 'node:timers/promises';
import {
  DrvsError,
  type EnvironmentFacts,
  hashKeyOf,
  isOfPip,
  joinMessages,
  type Localizable,
  msg,
  type OperationKind,
  packageName,
  pipName,
  reviveMessages,
} from '@drvs/contracts';
import { Injectable } from '@nestjs/common';
import { z } from 'zod';
import { AgentLinks } from '../cluster/agents/agent-links.js';
import { SpecPush } from '../drvms/specs/spec-push.js';
import type { Prisma } from '../gen/client.js';
import { type ImageNode, imageNodes } from '../images/image-nodes.js';
import { type Room, roomFor } from '../images/image-room.js';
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
import { Database, type Transaction } from '../platform/database/database.js';
import { lockTenant } from '../platform/database/lock-tenant.js';
import { SettingsService } from '../platform/settings/settings.service.js';
import { activatorsOf, WITH_OTHER_ENVIRONMENTS } from './activations.js';
import { environmentRepository } from './environment.repository.js';
import {
  ENVIRONMENT_OPERATIONS,
  EnvironmentBuild,
  EnvironmentDeletion,
  environmentSteps,
} from './environment-steps.js';
import { kernelsOf, withKernels, withLines } from './package-list.js';
import { isPackage, mergeVariables, requestedParts, withoutHashes } from './requested.js';

const Unsolved = z.object({
  unsolved: z.array(z.string()),
  areMissing: z.boolean(),
  isOfPip: z.boolean().optional(),
  hashes: z.enum(['differ', 'lack']).optional(),
});
/** How long a node that is away is waited for. */
const RETRY_MS = 60_000;
/** The agent keeps to the time limit itself; this is for one that hangs. */
const GRACE_MS = 60_000;
const DELETE_TIMEOUT_MS = 30 * 60_000;
const ASK_ACTIVATORS_EVERY_MS = 10_000;

/** A node of each pool does the work. A version gets its row only when all have it, so a failure changes nothing. */
@Injectable()
export class EnvironmentExecutor implements StepExecutor {
  readonly kinds = ENVIRONMENT_OPERATIONS;
  /** Set by the courses. It runs in the transaction that records a course's version. */
  onCourseBuilt?: (tx: Transaction, courseId: string, name: string) => Promise<void>;

  constructor(
    private readonly database: Database,
    private readonly links: AgentLinks,
    private readonly settings: SettingsService,
    private readonly specs: SpecPush,
    handlers: OperationHandlers,
  ) {
    handlers.register(this);
  }

  plan(kind: OperationKind): PlannedStep[] {
    return environmentSteps(kind);
  }

  deadlineMs(): number {
    return RETRY_MS;
  }

  async perform(
    { action }: PlannedStep,
    context: OperationContext,
    options: NodeJobOptions,
  ): Promise<StepOutcome> {
    if (action === 'delete') {
      const { name, versions, tenantId } = EnvironmentDeletion.parse(context.params);
      if (tenantId) await this.#withdraw(tenantId, name, options.signal);
      for (const node of await imageNodes(this.database.unrestricted))
        for (const version of versions) await this.#deleteOn(node, version);
      return { result: { environment: name } };
    }
    const build = EnvironmentBuild.parse(context.params);
    if (action === 'announce') return this.#announce(build);
    return this.#install(build, context, AbortSignal.any([options.signal, options.cancel ?? options.signal]));
  }

  async close({ kind, params }: OperationContext): Promise<OperationClosing> {
    if (kind === 'environment.build') {
      const { version, nodes, isRepair } = EnvironmentBuild.parse(params);
      if (
        !isRepair &&
        (await this.database.unrestricted.environmentVersion.count({ where: { id: version } })) === 0
      )
        await Promise.allSettled(nodes.map((node) => this.#deleteOn(node, version)));
    }
    return { result: {}, settle: async () => {} };
  }

  async #deleteOn(node: ImageNode, version: string): Promise<void> {
    const agent = await this.links.reach(node.id, node.name);
    await agent.call('environment.delete', { version }, { timeoutMs: DELETE_TIMEOUT_MS });
  }

  async #install(
    build: EnvironmentBuild,
    context: OperationContext,
    signal: AbortSignal,
  ): Promise<StepOutcome> {
    const { version, name, tenant, isRepair, channels, platform } = build;
    const requested = build.requested.map(({ spec }) => spec);
    const { packages: asked, ...parts } = requestedParts(requested);
    const maxMiB = await this.settings.get('images.maxMiB');
    const roomIn = (tx: Transaction): Promise<Room> => roomFor(tx, tenant.id, maxMiB, 'the environment');
    // A repaired version counts in the quota already.
    const room = isRepair ? null : await roomIn(this.database.unrestricted);
    const timeoutMs = (await this.settings.get('images.timeoutMinutes')) * 60_000;
    const limits = {
      maxBytes: room?.bytes ?? Number.MAX_SAFE_INTEGER,
      timeoutMs,
      cpuMilli: Math.round((await this.settings.get('images.buildCpu')) * 1_000),
      memoryMiB: await this.settings.get('images.buildMemoryMiB'),
    };
    const onChunk = (chunk: unknown): void => context.log(lineOfChunk(chunk));
    const pipIndex = (await this.settings.get('environments.pipIndex')) ?? undefined;
    const sources = { channels, pipIndex, sourceHosts: await this.settings.get('environments.sourceHosts') };
    for (const notice of reviveMessages(build.notices, build.noticeTexts))
      context.log(joinMessages(['|', notice], ' '));
    let facts: EnvironmentFacts | undefined;
    for (const node of build.nodes) {
      const agent = await this.links.reach(node.id, node.name);
      if (isRepair && (await agent.call('environment.check', { version }, { signal })).result.isInstalled)
        continue;
      const packages = facts?.packages ?? build.exact ?? withKernels(asked);
      const options = { signal, onChunk, timeoutMs: timeoutMs + GRACE_MS };
      const reply = await agent
        .call(
          'environment.install',
          { version, packages, platform, ...parts, ...sources, ...limits },
          options,
        )
        .catch((error: unknown) => Promise.reject(explained(error, build, room)));
      facts = reply.result;
    }
    if (facts === undefined) return { skipped: 'it is installed in every storage pool' };
    if (isRepair) return {};
    const installed = facts;
    const settle = async (tx: Transaction): Promise<void> => {
      await lockTenant(tx, tenant.id);
      const left = await roomIn(tx);
      if (installed.sizeBytes > left.bytes) throw left.exceeded();
      // The course may have been deleted meanwhile.
      const course =
        build.courseId === null ? null : await tx.course.findUnique({ where: { id: build.courseId } });
      await environmentRepository.addVersion(
        tx,
        { tenantId: tenant.id, name, courseId: course?.id ?? null },
        {
          ...installed,
          id: version,
          requested,
          variables: mergeVariables([...parts.variables, ...installed.variables]),
          kernels: kernelsOf(asked),
          createdBy: context.requestedBy,
        },
      );
      if (course) await this.onCourseBuilt?.(tx, course.id, name);
    };
    return { settle };
  }

  async #announce({ tenant, name, courseId }: EnvironmentBuild): Promise<StepOutcome> {
    const others = courseId === null ? [WITH_OTHER_ENVIRONMENTS] : [];
    await this.#pushSpecs({ tenantId: tenant.id, OR: [{ environment: name }, ...others] });
    return { result: { environment: `${tenant.name}~${name}` } };
  }

  /** Takes a deleted environment from the DRVMs, and waits for the tasks that have activated it since the deletion was accepted. */
  async #withdraw(tenantId: string, name: string, signal: AbortSignal): Promise<void> {
    await this.#pushSpecs({ tenantId, ...WITH_OTHER_ENVIRONMENTS });
    for (;;) {
      const { using, silent } = await activatorsOf(this.database.unrestricted, this.links, tenantId, name);
      if (using.length + silent.length === 0) return;
      await delay(ASK_ACTIVATORS_EVERY_MS, undefined, { signal });
    }
  }

  /** A node that is away gets the spec with its next report. */
  async #pushSpecs(drvms: Prisma.DrvmWhereInput): Promise<void> {
    const slices = await this.database.unrestricted.slice.findMany({
      where: { drvm: { ...drvms, wantedState: 'running' } },
      select: { drvmId: true, nodeId: true },
    });
    await this.specs.pushAll(slices);
  }
}

/** Adds what only the API knows: the lines of the file, and the limit that was passed. */
function explained(error: unknown, build: EnvironmentBuild, room: Room | null): unknown {
  if (!(error instanceof DrvsError)) return error;
  if (room && error.details?.maxBytes === room.bytes) return room.exceeded();
  const found = Unsolved.safeParse(error.details).data;
  if (found === undefined) return error;
  const { exact, channels, leftOutChannels } = build;
  const requested = build.requested.flatMap(({ spec, line }) =>
    isPackage(spec) ? { spec: withoutHashes(spec), line } : [],
  );
  const ofPip = found.isOfPip === true;
  const names = found.unsolved.map(
    (name) =>
      (exact ?? requested.map(({ spec }) => spec)).find(
        (spec) =>
          isOfPip(spec) === ofPip &&
          (packageName(spec) === (ofPip ? pipName(name) : name) || hashKeyOf(spec) === name),
      ) ?? name,
  );
  const listed = names.join(', ');
  const entries = requested.filter(({ spec }) => names.includes(spec));
  if (found.hashes) return unverified(listed, entries, found);
  const [cause, remedy]: [Localizable, Localizable] = !found.areMissing
    ? [
        msg`these packages conflict: ${listed}`,
        msg`Nothing was changed. Remove or loosen their versions; the build's log has the details.`,
      ]
    : ofPip
      ? [
          msg`the site's index has no ${listed} for this Python`,
          msg`Nothing was changed. Check the name and the version. An old release may need an old Python: add a line such as python=3.11.`,
        ]
      : [
          msg`${channels.join(' + ')} has no ${listed} for Linux`,
          msg`Nothing was changed. Check the names and versions, or remove them. Packages of R begin with r-, as in r-ggplot2.`,
        ];
  const aboutChannels =
    ofPip || leftOutChannels.length === 0
      ? []
      : [
          msg`These channels were left out: ${leftOutChannels.join(', ')}.`,
          msg`A supra-administrator allows channels in the setting environments.channels.`,
        ];
  return new DrvsError('InvalidInput', withLines(cause, entries), {
    hint: joinMessages([remedy, ...aboutChannels], ' '),
    details: found,
  });
}

function unverified(
  listed: string,
  entries: EnvironmentBuild['requested'],
  details: z.infer<typeof Unsolved>,
): DrvsError {
  const [cause, hint] =
    details.hashes === 'differ'
      ? [
          msg`the files of these packages do not match their hashes: ${listed}`,
          msg`Nothing was changed. Find out why they differ, since somebody may have replaced the files. The build's log has the details.`,
        ]
      : [
          msg`these packages lack an exact version or a hash, which other packages have: ${listed}`,
          msg`Nothing was changed. List every package of pip and its dependencies with == and --hash, as \`pip-compile --generate-hashes\` does.`,
        ];
  return new DrvsError('InvalidInput', withLines(cause, entries), { hint, details });
}
