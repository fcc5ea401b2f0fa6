import { cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { DrvmView } from '@drvs/contracts';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, type Stack, startStack, untilRunning, words } from '../support/stack.js';

const TIMEOUT_MS = 180_000;
const TEXT = 'the results of a year\n';

describe('lost and damaged storage, as an operator sees it', () => {
  let stack: Stack;
  const drvs = (line: string) => stack.drvs(...words(line));
  const json = (line: string) => stack.json(...words(line));
  const show = async (name: string) => (await stack.rest<DrvmView>('GET', `drvms/${name}`)).body;
  const upload = (name: string) => json(`cp ${stack.data}/../results ${name}:/results`);
  async function download(name: string) {
    const { code, stderr } = await drvs(`cp ${name}:/results ${stack.data}/../back`);
    return code === 0 ? readFileSync(`${stack.data}/../back`, 'utf8') : stderr;
  }

  /** @returns its folder on its primary node */
  async function create(name: string, options: string) {
    await json(`drvm create ${name} --tenant lab ${options}`);
    await upload(name);
    const { id, nodes } = await show(name);
    return globSync(`${stack.data}/**/${nodes.find(({ isHome }) => isHome)!.node}/drvms/${id}`)[0]!;
  }

  beforeAll(async () => {
    stack = await startStack('--no-demo', '--no-portal');
    await stack.rest('POST', 'tenants', { name: 'lab' });
    writeFileSync(`${stack.data}/../results`, TEXT);
  }, 300_000);
  afterAll(() => stack?.stop(), 60_000);

  it(
    'a stopped DRVM starts from its replica',
    async () => {
      const folder = await create('twice', '--cpu 0.9 --memory 768Mi --nodes 3 --replicas 2');
      await eventually('protected', async () => (await show('twice')).protection!.isProtected);
      await json('drvm stop twice');
      rmSync(folder, { recursive: true });
      await json('drvm start twice');
      expect(await download('twice')).toBe(TEXT);
    },
    TIMEOUT_MS,
  );

  it(
    'it starts without its primary node too, which later joins with an empty disk and ends no program',
    async () => {
      await eventually('protected', async () => (await show('twice')).protection!.isProtected);
      await json('drvm stop twice');
      const { id, nodes } = await show('twice');
      const { node } = nodes.find(({ isHome }) => isHome)!;
      const agent = (await stack.parts()).find(({ name }) => name.endsWith(node))!.pid!;
      process.kill(agent, 'SIGSTOP');
      try {
        rmSync(globSync(`${stack.data}/**/${node}/drvms/${id}`)[0]!, { recursive: true });
        await eventually(
          'down',
          async () => (await stack.rest<{ state: string }>('GET', `nodes/${node}`)).body.state === 'down',
        );
        await json('drvm start twice');
        expect(await download('twice')).toBe(TEXT);
        await json('run twice --detach /bin/sleep 600');
      } finally {
        process.kill(agent, 'SIGCONT');
      }
      await untilRunning(stack, 'twice');
      expect(await stack.list('drvms/twice/processes')).toContainEqual(
        expect.objectContaining({ command: 'sleep 600', exitCode: null }),
      );
      await json('drvm delete twice --yes');
    },
    TIMEOUT_MS,
  );

  it.each(['mol', 'batch'])(
    'a %s DRVM whose only disk is emptied fails until it is started fresh',
    async (name) => {
      const folder = await create(name, `--cpu 0.3 --memory 256Mi --nodes 1 --dvos ${name}`);
      rmSync(join(folder, 'data'), { recursive: true, maxRetries: 5 });
      await eventually('failed', async () => (await show(name)).state === 'failed', 60_000);
      expect((await drvs(`drvm show ${name}`)).stdout).toMatch(/its storage is lost/);
      expect(await download(name)).toMatch(/its storage is lost/);
      const refused = await drvs(`drvm start ${name}`);
      expect(refused.code).not.toBe(0);
      expect(refused.stderr).toContain(`drvs drvm start ${name} --fresh`);
      await json(`drvm start ${name} --fresh`);
      await upload(name);
      expect(await download(name)).toBe(TEXT);
      await json(`drvm delete ${name} --yes`);
    },
    TIMEOUT_MS,
  );

  it(
    'a rolled-back disk is used only on request, and its damaged file is named, also after a drain',
    async () => {
      const data = join(await create('once', '--cpu 0.3 --memory 256Mi --nodes 1'), 'data');
      await json('drvm stop once');
      const image = `${stack.data}/../image`;
      cpSync(data, image, { recursive: true });
      await json('drvm start once');
      await upload('once');
      await json('drvm stop once');
      rmSync(data, { recursive: true });
      cpSync(image, data, { recursive: true });
      const file = globSync(`${data}/vfs/data/*/*`).find((path) => readFileSync(path, 'utf8') === TEXT)!;
      writeFileSync(file, TEXT.toUpperCase());
      expect((await drvs('drvm start once')).stderr).toMatch(/the copy is outdated/);
      await json('drvm start once --accept-stale');
      expect(await download('once')).toMatch(/\/results .*damaged/);
      await eventually('the cause', async () =>
        /damaged on disk.*\/results/.test((await show('once')).detail),
      );
      await json(`node drain ${(await show('once')).nodes[0]!.node}`);
      expect(await download('once')).toMatch(/\/results .*damaged/);
    },
    TIMEOUT_MS,
  );
});
