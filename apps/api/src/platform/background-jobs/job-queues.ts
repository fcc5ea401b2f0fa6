import { type BackendFactory, type Job, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { openPostgresJobs } from './postgres-jobs.js';

/**
 * BullMQ on the backend that the installation has: Redis through ioredis when REDIS_URL is given, else PostgreSQL
 * itself (schema `bullmq` of the same database), so that one machine needs no Redis.
 *
 * Delivery is at least once: a worker holds a lock on the job it works on and renews it; when its process dies, the
 * lock runs out and another worker takes the job up. Processors must therefore be safe to run twice.
 */
export interface JobBackend {
  databaseUrl: string;
  redisUrl: string | null;
}

/** A job whose worker has not renewed its lock for this long is taken up by another. */
export const LOCK_MS = 8_000;
/** How often such jobs are polled for. */
const STALLED_CHECK_MS = 3_000;
/** A job is taken up again as often as it must: operations have deadlines of their own. */
const MAX_TIMES_STALLED = 1_000;
/** Ended jobs are kept this long (seconds) and this many at most, for whoever waits for their outcome. */
const KEEP_ENDED = { age: 600, count: 2_000 };

/** The connections that all queues and workers of this process share. */
interface Connections {
  /** Without it, BullMQ uses Redis. */
  factory?: BackendFactory;
  queue?: Redis;
  worker?: Redis;
  close(): Promise<void>;
}

export interface WorkerShape {
  concurrency: number;
  /** Ended jobs are removed at once, so that the same id can be added again. */
  removeWhenEnded: boolean;
}

export class JobQueues {
  readonly #queues = new Map<string, Queue>();
  readonly #workers = new Set<Worker>();

  private constructor(
    readonly kind: 'postgresql' | 'redis',
    private readonly connections: Connections,
    private readonly onError: (error: Error) => void,
  ) {}

  /** Makes or updates what the backend needs in the database. */
  static async open(backend: JobBackend, onError: (error: Error) => void): Promise<JobQueues> {
    return backend.redisUrl === null
      ? new JobQueues('postgresql', await openPostgresJobs(backend.databaseUrl, onError), onError)
      : new JobQueues('redis', await openRedis(backend.redisUrl, onError), onError);
  }

  queue(name: string): Queue {
    const known = this.#queues.get(name);
    if (known) return known;
    const options = { connection: this.connections.queue ?? {} };
    const queue = new Queue(name, options as never, this.connections.factory as never);
    queue.on('error', this.onError);
    this.#queues.set(name, queue);
    return queue;
  }

  worker(name: string, processor: (job: Job) => Promise<unknown>, shape: WorkerShape): Worker {
    const keep = shape.removeWhenEnded ? { count: 0 } : KEEP_ENDED;
    const options = {
      connection: this.connections.worker ?? {},
      concurrency: shape.concurrency,
      lockDuration: LOCK_MS,
      stalledInterval: STALLED_CHECK_MS,
      maxStalledCount: MAX_TIMES_STALLED,
      removeOnComplete: keep,
      removeOnFail: keep,
    };
    const worker = new Worker(name, processor, options as never, this.connections.factory as never);
    worker.on('error', this.onError);
    this.#workers.add(worker);
    return worker;
  }

  /** Waits for the jobs under way of this worker. */
  async closeWorker(worker: Worker): Promise<void> {
    this.#workers.delete(worker);
    await worker.close();
  }

  async close(): Promise<void> {
    await Promise.all([...this.#workers].map((worker) => this.closeWorker(worker)));
    await Promise.all([...this.#queues.values()].map((queue) => queue.close()));
    this.#queues.clear();
    await this.connections.close();
  }
}

/** Each worker also opens a blocking connection of its own, which BullMQ closes with the worker. */
async function openRedis(url: string, onError: (error: Error) => void): Promise<Connections> {
  // BullMQ's workers wait for Redis without end; a queue that somebody waits for should rather fail.
  const queue = new Redis(url, { maxRetriesPerRequest: 3 }).on('error', onError);
  const worker = new Redis(url, { maxRetriesPerRequest: null }).on('error', onError);
  const close = async (): Promise<void> => {
    queue.disconnect();
    worker.disconnect();
  };
  try {
    await Promise.all([queue.ping(), worker.ping()]);
  } catch (error) {
    await close();
    throw error;
  }
  return { queue, worker, close };
}
