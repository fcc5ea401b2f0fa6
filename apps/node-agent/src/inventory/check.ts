import { createHash, randomBytes } from 'node:crypto';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { msg, type NodeCheck, type NodeCheckItem, textFields } from '@drvs/contracts';

/** Short enough for a heartbeat not to be missed: each part gives the event loop back often. */
const CPU_ROUNDS = 16;
const CPU_ROUND_BYTES = 1 << 20;
const MEMORY_BLOCKS = 32;
const MEMORY_BLOCK_BYTES = 1 << 20;
const DISK_BYTES = 8 << 20;
/** The wall clock may run so much apart from the steady one during the check. */
const MAX_CLOCK_DRIFT_MS = 1_000;
/** SHA-256 of one round's pattern (the bytes 0 to 255, over and over), as every correct CPU computes it. */
const PATTERN_SHA256 = 'fbbab289f7f94b25736c58be46a994c441fd02552cc6022352e3d86d2fab7c83';

export interface Clocks {
  wallMs(): number;
  steadyMs(): number;
}
const HOST_CLOCKS: Clocks = { wallMs: () => Date.now(), steadyMs: () => performance.now() };

/**
 * The burn-in check of a node: computes, fills and reads back memory, writes and reads back a file on the disk that
 * will hold the DRVMs' files, and watches the clock meanwhile. What is wrong fails; what is slow is reported in figures, and
 * judged by whoever reads them.
 *
 * @param folder is on that disk; nothing is left in it
 */
export async function checkNode(folder: string, clocks: Clocks = HOST_CLOCKS): Promise<NodeCheck> {
  const wall = clocks.wallMs();
  const steady = clocks.steadyMs();
  const items = [await checkCpu(clocks), await checkMemory(clocks), await checkDisk(folder, clocks)];
  const tookMs = clocks.steadyMs() - steady;
  items.push(checkClock(clocks.wallMs() - wall, tookMs));
  return { at: new Date(wall).toISOString(), items, tookMs: Math.round(tookMs) };
}

async function checkCpu(clocks: Clocks): Promise<NodeCheckItem> {
  const pattern = countingPattern();
  const begun = clocks.steadyMs();
  let wrong = 0;
  for (let round = 0; round < CPU_ROUNDS; round++) {
    if (createHash('sha256').update(pattern).digest('hex') !== PATTERN_SHA256) wrong++;
    await pause(0);
  }
  const mibPerSecond = perSecond((CPU_ROUNDS * CPU_ROUND_BYTES) / (1 << 20), clocks.steadyMs() - begun);
  return {
    name: 'cpu',
    passed: wrong === 0,
    ...textFields(
      'detail',
      wrong === 0
        ? msg`${CPU_ROUNDS} digests computed, all correct`
        : msg`${wrong} of ${CPU_ROUNDS} digests were wrong`,
    ),
    figures: { mibPerSecond, wrong },
  };
}

async function checkMemory(clocks: Clocks): Promise<NodeCheckItem> {
  const begun = clocks.steadyMs();
  const seeds = randomBytes(MEMORY_BLOCKS);
  const blocks: Buffer[] = [];
  for (const seed of seeds) {
    blocks.push(Buffer.alloc(MEMORY_BLOCK_BYTES, seed));
    await pause(0);
  }
  let wrong = 0;
  const expected = Buffer.alloc(MEMORY_BLOCK_BYTES);
  for (const [place, block] of blocks.entries()) {
    if (!block.equals(expected.fill(seeds[place]!))) wrong++;
    await pause(0);
  }
  return {
    name: 'memory',
    passed: wrong === 0,
    ...textFields(
      'detail',
      wrong === 0
        ? msg`${MEMORY_BLOCKS} MiB filled and read back as written`
        : msg`${wrong} of ${MEMORY_BLOCKS} MiB did not read back as written`,
    ),
    figures: { mibPerSecond: perSecond(MEMORY_BLOCKS, clocks.steadyMs() - begun), wrong },
  };
}

async function checkDisk(folder: string, clocks: Clocks): Promise<NodeCheckItem> {
  const path = join(folder, `check-${process.pid}-${randomBytes(4).toString('hex')}`);
  const written = randomBytes(DISK_BYTES);
  const begun = clocks.steadyMs();
  try {
    await writeFile(path, written, { flag: 'wx', mode: 0o600, flush: true });
    const mibPerSecond = perSecond(DISK_BYTES / (1 << 20), clocks.steadyMs() - begun);
    const passed = (await readFile(path)).equals(written);
    const detail = passed
      ? msg`${DISK_BYTES >> 20} MiB written durably and read back`
      : 'the data read back differs from the data written';
    return { name: 'disk', passed, ...textFields('detail', detail), figures: { mibPerSecond } };
  } catch (error) {
    return { name: 'disk', passed: false, detail: (error as Error).message, figures: {} };
  } finally {
    await rm(path, { force: true });
  }
}

function checkClock(wallMs: number, steadyMs: number): NodeCheckItem {
  const apartMs = Math.round(Math.abs(wallMs - steadyMs));
  const passed = apartMs <= MAX_CLOCK_DRIFT_MS;
  return {
    name: 'clock',
    passed,
    ...textFields(
      'detail',
      passed
        ? 'it ran steadily'
        : msg`it jumped: ${Math.round(wallMs)} ms passed on the wall clock, ${Math.round(steadyMs)} ms on the monotonic clock`,
    ),
    figures: { apartMs },
  };
}

const countingPattern = (): Buffer => Buffer.alloc(CPU_ROUND_BYTES, Uint8Array.from(Array(256).keys()));

const perSecond = (amount: number, ms: number): number => (ms <= 0 ? 0 : Math.round((amount * 1_000) / ms));
