/** The primary of a `linux` DRVM: the shared task system, with CRIU's moves and checkpoints, and the job queue. */

import { type JobCounts, type Localizable, reviveMessages, taskAddress, textsFields } from '@drvs/contracts';
import { within } from '@drvs/drvmm-core/async';
import { logFailure } from '../driver/log-failure.js';
import { askerOf, type DrvmMethod, type Result } from '../driver/methods.js';
import { GUEST_ENVIRONMENT } from '../supervisor/init/settings.js';
import { accountMethods } from '../supervisor/people/account-methods.js';
import { AccountTable } from '../supervisor/people/account-table.js';
import { departmentMethods } from '../supervisor/people/department-methods.js';
import { type GroupTable } from '../supervisor/people/group-table.js';
import { People } from '../supervisor/people/people.js';
import { archivesWithAccounts } from '../supervisor/people/personal-archives.js';
import { personalMethods } from '../supervisor/people/personal-methods.js';
import { ProjectGroups } from '../supervisor/people/project-groups.js';
import { slicePlaces } from '../supervisor/primary/places.js';
import type { Task } from '../supervisor/primary/task.js';
import { type PrimaryMethods, TaskSystem } from '../supervisor/primary/task-system.js';
import type { Handover } from '../supervisor/primary/task-table.js';
import type { TermOptions } from '../supervisor/primary/term.js';
import type { Primary } from '../supervisor/role.js';
import { activatedEnvironments } from './activated-environments.js';
import { findContainer, settleContainers } from './apptainer/container-tasks.js';
import { prepareForRestore } from './before-restore.js';
import { DiskGuard } from './disk-guard.js';
import { jobMethods } from './job-methods.js';
import { isMember } from './jobs/accounting/projects.js';
import { lastUsageAt, UsageMeter } from './jobs/accounting/usage-meter.js';
import { Evictions } from './jobs/drain/evictions.js';
import { JobSaves } from './jobs/drain/job-save.js';
import { Jobs } from './jobs/jobs.js';
import { Borrowing } from './jobs/loans/borrowing.js';
import { runPass } from './jobs/pass.js';
import { isRunning } from './jobs/records/job-record.js';
import { jobRow } from './jobs/records/job-row.js';
import type { JobTable } from './jobs/records/job-table.js';
import { Callers } from './jobs/running/callers.js';
import { queueRun } from './jobs/running/queued-run.js';
import { Runs } from './jobs/running/runs.js';
import { ruleOfTask, suspendedRulesOf, whyExcluded } from './jobs/scheduling/node-rules.js';
import { Scheduling } from './jobs/scheduling/scheduling.js';
import { serviceHostsOf } from './jobs/services/service-access.js';
import { Checkpoints } from './migration/checkpoints.js';
import { Freeze } from './migration/freeze.js';
import { Migrations } from './migration/migrations.js';
import { checkMoves } from './migration/move-checks.js';
import { Suspension } from './migration/suspension.js';
import { Turns } from './migration/turns.js';
import { ProjectFolders } from './projects/project-folders.js';
import { queueBackupMethods } from './queue-backup.js';
import { serviceMethods } from './service-methods.js';
import { PartitionLoads } from './slurm/partition-load.js';
import { SlurmRequests } from './slurm/requests.js';
import { jobHostsOf } from './slurm/ssh.js';

/** By then the container for which the DRVM was suspended has stopped. A primary resumes the DRVM when it starts. */
const RESUME_AFTER_MS = 10_000;
const FOLDERS_WAIT_MS = 5_000;

export class LinuxPrimary implements Primary {
  readonly system: TaskSystem;
  readonly checkpoints: Checkpoints;
  readonly suspension: Suspension;
  readonly jobs: Jobs;
  readonly runs: Runs;
  readonly scheduling: Scheduling;
  readonly methods: PrimaryMethods;
  readonly #loads: PartitionLoads;
  readonly #diskGuard: DiskGuard;
  readonly #folders: ProjectFolders | undefined;

  constructor(
    options: TermOptions,
    handover: Handover,
    jobTable: JobTable,
    accounts?: AccountTable,
    groups?: GroupTable,
  ) {
    const { slice, files } = options;
    const people = new People(options, accounts);
    people.groups =
      groups &&
      new ProjectGroups(groups, accounts!, options.spec, (project, { name, personId }) =>
        isMember(parts, project, { user: name, personId: personId! }),
      );
    files.groups = people.groups;
    this.system = new TaskSystem(options, handover, {
      places: slicePlaces(options.peers),
      uploads: files,
      people,
      launcherEnvironment: GUEST_ENVIRONMENT,
      addressOf: ({ slot }) => taskAddress(slot),
      placesToRestart: () => parts.nodes.usable(),
      unusedBytes: () =>
        parts.nodes.lastCounted().find(({ index }) => index === options.claim.index)?.unusedBytes ?? 0,
      async installApplication(name) {
        const call = { timeoutMs: Number.POSITIVE_INFINITY, signal: parts.signal };
        await slice.agent('application.install', { name }, call);
      },
      queueRun: (task, request, command) => queueRun(withJobs, task, request, command),
      jobOf: ({ record }) => {
        const job = jobTable.find(record.job ?? 0);
        return job && jobRow(withJobs, { job });
      },
      rows: (own) =>
        own.map((row) => {
          const nodeRule = ruleOfTask(withJobs, row);
          return nodeRule ? { ...row, nodeRule } : row;
        }),
      jobHosts: jobHostsOf(() => withJobs),
      serviceHosts: serviceHostsOf(() => withJobs),
      cancelJobOf: ({ record }, detail) => {
        const job = jobTable.find(record.job ?? 0);
        if (job) this.runs.stop(job, 'CANCELLED', detail);
      },
      resume: (task) => this.checkpoints.resume(task),
      serveCommand: (task, fields, signal) =>
        fields[0]?.startsWith('slurm') ? slurm.serve(task, fields, signal) : undefined,
      findContainer: (caller, request) => findContainer(parts, caller, request),
      brake: () => ({ brake: this.#diskGuard.round, brakes: this.#diskGuard.brakes }),
      brakeReasonOf: (task) => this.#diskGuard.reasonFor(task),
      isHolding: () => this.suspension.isHolding,
      isFrozen: () => freeze.isInForce,
      frozenFor: () => freeze.inForceFor,
      outsideFreeze: (work, uid) => freeze.outside(work, { uid }),
      onOpen: () => {
        void this.suspension.resume();
        void this.#diskGuard.run();
        this.#folders?.watch();
      },
      onEnd: (task) => {
        const { record } = task;
        this.#diskGuard.noteEnd(task);
        settleContainers(parts, task);
        if (record.queued?.checkpoint || record.suspended) this.checkpoints.collectGarbage();
        if (record.job !== undefined) this.jobs.wake();
        if (record.reservation?.scratchMiB)
          slice.agent('scratch.discard', { pid: record.pid }).catch(logFailure('removing a scratch disk'));
      },
      // The time until the next primary starts does not count for suspended jobs.
      flush: () => {
        this.runs.measure(jobTable.active());
        meter.countRunning();
        meter.save();
        jobTable.saveLater(...jobTable.active().filter(isRunning));
        return jobTable.flush();
      },
    });
    const { parts } = this.system;
    this.#diskGuard = new DiskGuard(parts);
    const folders = people.groups && new ProjectFolders(parts, people.groups);
    this.#folders = folders;
    const freeze = new Freeze(parts);
    const turns = new Turns(parts.signal);
    const exclusions = {
      whyExcluded: ({ record }: Task, node: string) =>
        whyExcluded(withJobs, parts.table.find(record.container?.caller ?? 0)?.record ?? record, node),
    };
    const migrations = new Migrations({ ...parts, ...exclusions, freeze }, turns);
    this.checkpoints = new Checkpoints({ ...parts, freeze }, turns);
    const withCheckpoints = { ...parts, freeze, turns, checkpoints: this.checkpoints };
    this.suspension = new Suspension({ ...withCheckpoints, ...exclusions });
    const resume = (): void => {
      if (!parts.signal.aborted && !this.system.term.isStopping())
        options.restart?.('it was suspended for the stop of another node');
    };
    this.jobs = new Jobs(parts, jobTable, () => runPass(withJobs));
    const saves = new JobSaves({ ...withCheckpoints, jobs: this.jobs });
    saves.reconcile();
    const jobDeps = {
      ...withCheckpoints,
      jobs: this.jobs,
      saves,
      migrate: migrations.migrate.bind(migrations),
    };
    this.runs = new Runs(jobDeps, jobTable);
    const evictions = new Evictions({
      ...jobDeps,
      runs: this.runs,
      scheduling: { running: () => this.scheduling.running() },
    });
    this.scheduling = new Scheduling({ ...jobDeps, runs: this.runs, evictions }, jobTable);
    const meter = new UsageMeter(jobDeps);
    const callers = new Callers(jobDeps, this.runs);
    const withRuns = { ...jobDeps, runs: this.runs, scheduling: this.scheduling, evictions };
    const borrowing = new Borrowing(withRuns);
    const withJobs = { ...withRuns, callers, meter, borrowing };
    const slurm = new SlurmRequests(withJobs);
    this.#loads = new PartitionLoads(withJobs);
    const { archives, restoredAccountOf } = archivesWithAccounts(people, files.methods);
    const hasJobs = (uid: number): boolean =>
      jobTable.active().some((job) => jobTable.submissionOf(job).owner?.uid === uid);
    const personal = personalMethods(parts, {
      ...this.system.methods,
      ...archives,
      ...queueBackupMethods(jobTable, people, restoredAccountOf),
      ...accountMethods(parts, hasJobs, (from, to) => jobTable.renamePerson(from, to)),
      ...jobMethods(withJobs),
      ...serviceMethods(withJobs),
      'account.listFolders': async (params) => (await folders?.list(askerOf(params))) ?? [],
      async 'archive.beginImport'(params, context) {
        return { ...(await archives['archive.beginImport'](params, context)), takesQueue: true };
      },
      async 'archive.commitImport'(params, context) {
        const ofJobs = await prepareForRestore(withJobs);
        const committed = await archives['archive.commitImport'](params, context);
        await folders?.applyAnew();
        const { warnings, warningTexts } = committed as Result<'archive.commitImport'>;
        return textsFields('warning', [...reviveMessages(warnings, warningTexts), ...ofJobs]);
      },
      'process.kill': async ({ pid, signal }) => {
        const sent = parts.tasks.kill(pid, signal);
        if (sent.signal === 'SIGCONT') await this.checkpoints.release(parts.table.known(pid));
        return sent;
      },
      'task.checkMoves': ({ node }) => checkMoves(parts, node),
      'system.suspend': async (params) => {
        if (!this.suspension.isHolding) await borrowing.returnAll(params.unsaved !== undefined);
        const result = await this.suspension.suspend(params);
        if (params.leaving !== undefined && this.suspension.result !== null)
          setTimeout(resume, RESUME_AFTER_MS).unref();
        const environments = activatedEnvironments(parts.table, this.jobs.table);
        return { ...result, environments, rules: suspendedRulesOf(withJobs, parts.table.alive()) };
      },
      'process.migrate': ({ pid, to, requestKey, mode }) => migrations.migrate(pid, to, requestKey, mode),
    });
    this.methods = departmentMethods(parts, personal);
  }

  get trouble(): Localizable | null {
    return this.suspension.trouble;
  }

  get queueStatus(): JobCounts {
    const { table } = this.jobs;
    const ofUsedQueue = table.lastId > 0 && {
      historyMark: table.outbox.mark,
      partitions: this.#loads.latest(),
    };
    return { ...this.scheduling.counts, usageAt: lastUsageAt(table), ...ofUsedQueue };
  }

  admit(method: DrvmMethod): Promise<void> | undefined {
    const { suspension } = this;
    return method !== 'system.suspend' && suspension.isHolding ? suspension.admit(method) : undefined;
  }

  countOn(index: number): number {
    return this.system.parts.table
      .alive()
      .filter(({ state, record }) => state !== 'lost' && [record.index, record.target].includes(index))
      .length;
  }

  async open(): Promise<void> {
    // Waiting jobs need the folders of projects that were created while the DRVM was stopped.
    if (this.#folders) await within(FOLDERS_WAIT_MS, this.#folders.apply());
    return this.system.open();
  }

  handOver(timeoutMs: number): Promise<Handover | null> {
    return this.system.handOver(timeoutMs);
  }

  async stop(graceMs: number, isAlone: boolean): Promise<void> {
    this.system.term.beginStop();
    await this.suspension.close();
    await this.system.stop(graceMs, isAlone);
  }
}
