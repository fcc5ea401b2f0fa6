/**
 * Follows the output of a process from a byte offset, over restarts of the API: each response is NDJSON lines
 * {stream, offset, base64} and a last {exit, nextOffset, lost}; after a break it goes on at the offset reached, so that
 * nothing is lost and nothing is said twice.
 */
import { type ExitStatus, type OffsetRange, valueOr } from '@drvs/contracts';
import { Failure } from '../failure.js';
import { type ApiClient, FOLLOW_RETRY_MS, isNodeAway, isPassing, type ProcessId, sleep } from './client.js';

export interface OutputSink {
  /** Resolves when there is room for more. */
  write(stream: 'stdout' | 'stderr', bytes: Buffer, nextOffset: number): Promise<void>;
}

export interface OutputEnd {
  exit: ExitStatus | null;
  nextOffset: number;
  /** Bytes that were no longer kept when they were asked for. */
  lost: number;
  /** Some of what the sink got as standard output is from a run that was lost since, and a later run has replaced it. */
  isMixed?: true;
}

type Line =
  | { stream: 'stdout' | 'stderr'; offset: number; base64: string }
  | { exit: ExitStatus | null; nextOffset: number; lost: number; superseded?: OffsetRange[] };

/** A line longer than this is not one of ours: chunks are far smaller. */
const MAX_LINE_BYTES = 16 * 1024 * 1024;
const RECONNECT_PAUSE_MS = 200;
/** A node that is away this long takes the processes with it; until then its output may go on. */
const AWAY_MS = 60_000;

/** A connection that lasted this long was working, even if the process printed nothing. */
const HEALTHY_AFTER_MS = 30_000;

/** The same request may succeed in a moment. */
export function isTransient(error: unknown): boolean {
  const { code = '' } = error as { code?: string };
  return (
    isPassing(error) ||
    isNodeAway(error) ||
    ['ApiUnreachable', 'Timeout', 'TooManyRequests', 'Internal'].includes(code)
  );
}

export async function followOutput(
  api: ApiClient,
  process: ProcessId,
  sink: OutputSink,
  {
    offset = 0,
    follow,
    attached,
    signal,
    onBreak,
  }: {
    offset?: number;
    follow: boolean;
    attached?: boolean;
    signal?: AbortSignal;
    onBreak?: (reason: string) => void;
  },
): Promise<OutputEnd> {
  let next = offset;
  let lost = 0;
  const printed: OffsetRange[] = [];
  let lastByteAt = performance.now();
  for (;;) {
    let openedAt = Number.POSITIVE_INFINITY;
    try {
      const response = await api.open('get', '/drvms/{drvm}/processes/{pid}/output', {
        ...process,
        query: { offset: next, follow, attached },
        signal,
        headers: { accept: 'application/x-ndjson' },
        retryMs: follow ? FOLLOW_RETRY_MS : undefined,
      });
      openedAt = performance.now();
      for await (const line of linesOf(response)) {
        lastByteAt = performance.now();
        const value = parseLine(line);
        if (value === null) continue;
        if ('stream' in value) {
          const bytes = Buffer.from(value.base64, 'base64');
          // Sent again after a break: only what is new. Beyond what was expected: the part between is no longer kept.
          const known = Math.max(0, next - value.offset);
          if (value.offset > next) lost += value.offset - next;
          if (known < bytes.length)
            await sink.write(value.stream, bytes.subarray(known), value.offset + bytes.length);
          next = Math.max(next, value.offset + bytes.length);
          if (value.stream === 'stdout') extend(printed, { start: value.offset + known, end: next });
        } else {
          if (value.exit === null && follow) break;
          return {
            exit: value.exit,
            nextOffset: Math.max(next, value.nextOffset),
            lost: Math.max(lost + Math.max(0, value.nextOffset - next), value.lost),
            ...(overlaps(value.superseded ?? [], printed) && { isMixed: true }),
          };
        }
      }
      onBreak?.('the stream ended before the process did');
    } catch (error) {
      signal?.throwIfAborted();
      if (!isPassing(error) && !(follow && isTransient(error) && performance.now() - lastByteAt < AWAY_MS))
        throw error;
      onBreak?.((error as Error).message);
    }
    if (performance.now() - openedAt > HEALTHY_AFTER_MS) lastByteAt = performance.now();
    if (performance.now() - lastByteAt > FOLLOW_RETRY_MS) {
      throw new Failure('ApiUnreachable', 'lost the connection to the output stream', {
        hint: 'The process is still running. When the API is back: `drvs logs DRVM PID --follow`.',
      });
    }
    await sleep(RECONNECT_PAUSE_MS, signal);
  }
}

function extend(ranges: OffsetRange[], added: OffsetRange): void {
  const last = ranges.at(-1);
  if (last?.end === added.start) last.end = added.end;
  else ranges.push(added);
}

const overlaps = (some: readonly OffsetRange[], others: readonly OffsetRange[]): boolean =>
  some.some((a) => others.some((b) => Math.max(a.start, b.start) < Math.min(a.end, b.end)));

/** null for an empty line (sent to keep the connection open) or one that a break cut off. */
function parseLine(line: string): Line | null {
  if (line.trim() === '') return null;
  return valueOr(() => JSON.parse(line) as Line, null);
}

export async function* linesOf(body: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = '';
  for await (const chunk of body) {
    rest += decoder.decode(chunk, { stream: true });
    for (let at = rest.indexOf('\n'); at >= 0; at = rest.indexOf('\n')) {
      yield rest.slice(0, at);
      rest = rest.slice(at + 1);
    }
    if (rest.length > MAX_LINE_BYTES)
      throw new Failure('NotDrvs', 'the response contains a line that is too long');
  }
  // What is left was cut off: it is asked for again.
}
