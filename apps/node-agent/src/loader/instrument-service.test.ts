import { createHash } from 'node:crypto';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { CgroupTree, detectCgroups } from '@drvs/dvos/host';
import { afterAll, afterEach, beforeEach, expect, test } from '@jest/globals';
import { createLog } from '../log.js';
import { InstrumentService, LOADER_LIMITS } from './instrument-service.js';
import { ModuleCache } from './module-cache.js';

/** The child here is a small program with the loader's manners (module in, result out, ErrorBody on standard error). */
const CHILD = `
import { appendFileSync, readFileSync } from 'node:fs';
const module = readFileSync(0);
appendFileSync(import.meta.dirname + '/runs', 'x');
if (module.toString() === 'refuse') {
  console.error(JSON.stringify({ code: 'NotWebAssembly', message: 'no magic number', hint: 'compile it' }));
  process.exit(1);
}
if (module.toString() === 'crash') process.abort();
if (module.includes('hang')) await new Promise(() => setInterval(() => {}, 1_000));
if (module.toString() === 'grow') Buffer.alloc(400 * 2 ** 20, 1);
process.stdout.write('ready:' + module);
`;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'drvs-loader-'));
  writeFileSync(join(folder, 'main.mjs'), CHILD);
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

async function serviceOf(
  version = 'v1',
  maxBytes?: number,
  limits = {},
  tree = new CgroupTree([]),
): Promise<InstrumentService> {
  const cache = new ModuleCache(join(folder, 'modules'), version, maxBytes);
  return new InstrumentService(
    {
      cache,
      loaderMain: join(folder, 'main.mjs'),
      tree,
      privileges: {
        namespaces: [],
        unshare: [],
        hasOwnUsers: false,
        users: null,
        canGiveUpPrivileges: false,
        notes: [],
      },
      log: createLog('error', 'test'),
    },
    { ...LOADER_LIMITS, ...limits },
  );
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');
const instrument = async (service: InstrumentService, text: string): Promise<string> =>
  Buffer.from(await service.instrument(sha256(text), Buffer.from(text))).toString();
const runs = (): number => readFileSync(join(folder, 'runs'), 'utf8').length;

test('a program is instrumented once, however many ask for it, also after a restart', async () => {
  const service = await serviceOf();
  const results = await Promise.all(Array.from({ length: 5 }, () => instrument(service, 'program')));
  expect(new Set(results)).toEqual(new Set(['ready:program']));
  expect(await instrument(await serviceOf(), 'program')).toBe('ready:program');
  expect(runs()).toBe(1);
});

test('another version of the loader does not use what an earlier one made', async () => {
  await instrument(await serviceOf('v1'), 'program');
  await instrument(await serviceOf('v2'), 'program');
  expect(runs()).toBe(2);
  expect(readdirSync(join(folder, 'modules'))).toEqual(['v2']);
});

test("the loader's refusal arrives unchanged, and its crash as an error", async () => {
  const service = await serviceOf();
  await expect(instrument(service, 'refuse')).rejects.toMatchObject({
    code: 'NotWebAssembly',
    hint: 'compile it',
  });
  await expect(instrument(service, 'crash')).rejects.toMatchObject({ code: 'UnsupportedModule' });
  expect(await instrument(service, 'after')).toBe('ready:after');
});

const SLOTS = availableParallelism();
test.each([{ queuedPrograms: 1 }, { queuedBytes: 8 * (SLOTS + 1) }])(
  'loaders that hang time out, and a queue with %j refuses a program until it has room again',
  async (limit) => {
    const service = await serviceOf('v1', undefined, { ...limit, timeoutMs: 500 });
    const codeOf = (nth: number) => instrument(service, `hang${nth}`.padEnd(8)).catch(({ code }) => code);
    const codes = await Promise.all(Array.from({ length: SLOTS + 2 }, (_, nth) => codeOf(nth)));
    expect(codes.sort()).toEqual([...Array(SLOTS + 1).fill('Timeout'), 'TooManyRequests']);
    expect(await codeOf(0)).toBe('Timeout');
  },
);

const { tree } = await detectCgroups(`test-loader-${process.pid}`);
const testWithMemoryLimit = tree.versionOf('memory') === null ? test.skip : test;
afterAll(async () => {
  for (const group of [tree.group('loader'), tree.group()]) await group.remove();
});

testWithMemoryLimit('a loader that exceeds its memory limit fails only that program', async () => {
  const service = await serviceOf('v1', undefined, { memoryMiB: 128 }, tree);
  await expect(instrument(service, 'grow')).rejects.toMatchObject({
    code: 'ProgramTooLarge',
    message: 'instrumenting the program took more than 128 MiB of memory',
  });
  expect(await instrument(service, 'after')).toBe('ready:after');
});

test('a program under the wrong hash is refused', async () => {
  const service = await serviceOf();
  await expect(service.instrument(sha256('other'), Buffer.from('program'))).rejects.toMatchObject({
    code: 'InvalidInput',
  });
});

test('a damaged file in the cache is made anew', async () => {
  const service = await serviceOf();
  await instrument(service, 'program');
  const [name] = readdirSync(join(folder, 'modules', 'v1'));
  appendFileSync(join(folder, 'modules', 'v1', name as string), 'damage');
  expect(await instrument(service, 'program')).toBe('ready:program');
  expect(runs()).toBe(2);
});

test('the cache stays within its bound; what was used longest ago goes first', async () => {
  const service = await serviceOf('v1', 25);
  for (const program of ['a', 'b', 'c', 'd', 'e']) await instrument(service, program);
  expect(readdirSync(join(folder, 'modules', 'v1')).length).toBeLessThanOrEqual(3);
  const before = runs();
  await instrument(service, 'e');
  expect(runs()).toBe(before);
});
