// A simulated month of five departments with uneven demand, through the real scheduler: the work that completes with
// preemptible jobs, against one pooled queue. All jobs are preemptible, and the rules of the loan broker are modelled.
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { scheduleJobs } = await source('libs/policy/src/jobs/schedule-jobs.ts');
const { occupy } = await source('libs/policy/src/jobs/place-job.ts');

const SEEDS = [1, 2, 3];
const MINUTES = 30 * 24 * 60;
/** A recall takes one step, and so does the restore: a minute each, for jobs of up to 14 GiB. */
const STEP_MS = 60_000;
const DEPARTMENTS = 5;
const NODES = ['n1', 'n2', 'n3', 'n4'];
const SLICE = { cpus: 16, memoryMiB: 65_536, gpus: 0 };
const MARGIN_MIB = Math.ceil(SLICE.memoryMiB / 10);
/** Each department's demand, as a multiple of its share. They swap places every three days. */
const DEMANDS = [2.4, 1.4, 0.6, 0.25, 0.1];
/** The scheduler sees the oldest jobs of a queue. */
const WINDOW = 60;

function arrivalsOf(seed) {
  let state = seed;
  const random = () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
  const jobs = [];
  let demands = DEMANDS;
  const credit = DEMANDS.map(() => 0);
  for (let minute = 0; minute < MINUTES; minute++) {
    if (minute % (3 * 24 * 60) === 0)
      demands = DEMANDS.map((demand) => [random(), demand])
        .sort(([a], [b]) => a - b)
        .map(([, demand]) => demand);
    for (const [department, demand] of demands.entries()) {
      credit[department] += 2 * random() * demand * SLICE.cpus * NODES.length;
      while (credit[department] > 0) {
        const cpus = 2 ** Math.floor(random() * 3);
        const minutes = Math.ceil(10 * 72 ** random());
        const memoryMiB = cpus * Math.round(1_024 + 2_560 * random());
        const request = { ranks: 1, cpusPerRank: cpus, minParts: 1, maxParts: 1, memoryMiB };
        jobs.push({
          id: jobs.length + 1,
          at: minute,
          department,
          user: `${department}-${Math.floor(random() * 6)}`,
          request,
          minutes,
        });
        credit[department] -= cpus * minutes;
      }
    }
  }
  return jobs;
}

const limitOf = (job) => (2 * job.minutes - job.done) * STEP_MS;

/** Starts what the scheduler chooses. @returns those jobs */
function start(queue, nodes, running) {
  const waiting = queue.waiting.slice(0, WINDOW).map((job) => ({ ...job, count: 1, limitMs: limitOf(job) }));
  const held = running.map((job) => ({ ...job, leftMs: limitOf(job) }));
  return scheduleJobs({ nodes, running: held, waiting, usage: new Map() }).starts.map(({ id, parts }) => {
    const [job] = queue.waiting.splice(
      queue.waiting.findIndex((each) => each.id === id),
      1,
    );
    return Object.assign(job, { parts });
  });
}

function roomsBeside(nodes, jobs) {
  const rooms = nodes.map((node) => ({ ...node, parts: 0 }));
  for (const { parts } of jobs) occupy(rooms, parts);
  return rooms;
}

/** On each node, a borrower is offered the room of the idle queue that has most. */
function borrow(queue, queues) {
  const offers = queues
    .filter((lender) => lender.waiting.length === 0)
    .flatMap((lender) =>
      roomsBeside(lender.nodes, [...lender.running, ...lender.lent]).map((room) => ({
        ...room,
        memoryMiB: room.memoryMiB - MARGIN_MIB,
        lender,
      })),
    )
    .filter(({ cpus, memoryMiB }) => cpus > 0 && memoryMiB > 0)
    .sort((a, b) => b.memoryMiB - a.memoryMiB);
  const largest = NODES.flatMap((name) => offers.find(({ node }) => node === name) ?? []);
  const started = largest.length > 0 ? start(queue, largest, []) : [];
  for (const job of started) largest.find(({ node }) => node === job.parts[0].node).lender.lent.push(job);
  return started.length > 0;
}

/** @param mode pooled, fixed, saves or kills. @returns the CPU hours of the jobs that completed */
function simulate(arrivals, mode) {
  const scale = mode === 'pooled' ? DEPARTMENTS : 1;
  const nodes = NODES.map((node) => ({
    node,
    gpus: 0,
    cpus: SLICE.cpus * scale,
    memoryMiB: SLICE.memoryMiB * scale,
  }));
  const queues = Array.from({ length: DEPARTMENTS / scale }, () => ({
    nodes,
    waiting: [],
    running: [],
    lent: [],
  }));
  const queueOf = ({ department }) => queues[department % queues.length];
  const due = Map.groupBy(arrivals, ({ at }) => at);
  let cpuMinutes = 0;
  const advance = (job) => {
    if (++job.done < job.minutes) return true;
    cpuMinutes += job.minutes * job.request.cpusPerRank;
    return false;
  };
  for (let minute = 0; minute < MINUTES; minute++) {
    for (const job of due.get(minute) ?? []) queueOf(job).waiting.push({ ...job, done: 0 });
    for (const queue of queues) {
      for (const job of queue.isRecalling ? queue.lent.splice(0) : [])
        queueOf(job).waiting.unshift(Object.assign(job, { done: mode === 'saves' ? job.done - 1 : 0 }));
    }
    for (const queue of queues) {
      if (queue.waiting.length > 0)
        queue.running.push(...start(queue, roomsBeside(nodes, queue.lent), queue.running));
      queue.isRecalling = queue.waiting.length > 0;
    }
    if (mode === 'saves' || mode === 'kills')
      for (let isOpen = true; isOpen;)
        isOpen = queues
          .filter(({ waiting }) => waiting.length > 0)
          .map((queue) => borrow(queue, queues))
          .includes(true);
    for (const queue of queues) {
      queue.running = queue.running.filter(advance);
      if (!queue.isRecalling) queue.lent = queue.lent.filter(advance);
    }
  }
  return cpuMinutes / 60;
}

const report = new Report();
const months = SEEDS.map(arrivalsOf);
const peers = months.map((arrivals) => simulate(arrivals, 'pooled'));
for (const [mode, name, wanted] of [
  ['saves', 'work done in a simulated month with preemptible jobs', { least: 0.97 }],
  ['kills', 'the same if a recall killed them'],
  ['fixed', 'the same with fixed partitions'],
]) {
  const ours = months.map((arrivals) => simulate(arrivals, mode));
  report.add({ name, unit: 'CPU hours', ours, peer: 'one pooled queue', peers, wanted });
}
report.end();
