import type { DrvmView, NodeView, OperationView, ProcessRow } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, expect } from '@jest/globals';
import type { Browser, BrowserContext, BrowserContextOptions, Page } from 'playwright-core';
import { launchBrowser, visit } from '../../support/browser.js';
import { operate, succeed } from '../../support/drvm-files.js';
import { eventually, type Stack, startStack } from '../../support/stack.js';

export const NODES = ['node1', 'node2', 'node3'];

/** Nothing on the page stands for what is still on its way. */
export const hasArrived = (page: Page) =>
  page.locator('.mantine-Skeleton-root').first().waitFor({ state: 'detached' });

interface Person {
  name: string;
  password: string;
}

export let stack: Stack;
export let browser: Browser;
export let supra: Person;
export let member: Person;
export let stranger: Person;
/** One page for each person, whose process keeps the portal's scripts compiled. */
const pages = new Map<string, Page>();
/** Those that the current test has opened. */
const pagesInUse = new Set<Page>();

/** A browser in English on a desktop, unless `options` say otherwise. Animations would only cost CPU time. */
export const newContext = (options: BrowserContextOptions = {}): Promise<BrowserContext> =>
  browser.newContext({
    locale: 'en-GB',
    viewport: { width: 1360, height: 900 },
    reducedMotion: 'reduce',
    ...options,
  });

/** A browser in which a person is signed in, without loading the sign-in page. */
export async function contextOf(
  { name, password }: Person,
  options?: BrowserContextOptions,
): Promise<BrowserContext> {
  const context = await newContext(options);
  const query =
    'mutation ($name: String!, $password: String!) { login(name: $name, password: $password) { name } }';
  const response = await context.request.post(`${stack.url}/graphql`, {
    data: { query, variables: { name, password } },
  });
  expect(await response.json()).toEqual({ data: { login: { name } } });
  return context;
}

/** Loads a screen in a person's page. */
export async function open(person: Person, path = '/'): Promise<Page> {
  const page = pages.get(person.name) ?? (await (await contextOf(person)).newPage());
  pages.set(person.name, page);
  pagesInUse.add(page);
  await visit(page, `${stack.url}${path}`);
  return page;
}

export const create = async <T>(what: string, body: object): Promise<T> => {
  const answer = await stack.rest<T>('POST', what, body);
  if (answer.status !== 201) throw new Error(`POST ${what}: ${JSON.stringify(answer.body)}`);
  return answer.body;
};

export async function createUser(name: string, role: string, tenant?: string): Promise<Person> {
  const { password } = await create<{ password: string }>('users', { name, role, tenant });
  return { name, password };
}

export const aula = async () => (await stack.rest<DrvmView>('GET', 'drvms/aula')).body;
export const processes = () => stack.list<ProcessRow>('drvms/aula/processes');

/** A process in `aula` that takes no CPU time. */
export const startSleeper = (node: string) =>
  create<ProcessRow>('drvms/aula/processes', { program: '/bin/sleep', args: ['3600'], node });

export async function killProcesses(): Promise<void> {
  for (const { pid } of await processes())
    await stack.rest('POST', `drvms/aula/processes/${pid}/kill`, { signal: 'SIGKILL' });
  await eventually('no process is left', async () => (await processes()).length === 0);
}

/** Makes room: on two processors a node has two thirds of a vCPU. */
export async function deleteDrvms(spared?: string): Promise<void> {
  await eventually('no operation is in progress', async () =>
    (await stack.list<OperationView>('operations')).every(({ endedAt }) => endedAt !== null),
  );
  for (const { id, name } of await stack.list<DrvmView>('drvms'))
    if (name !== spared)
      expect(await operate(stack, 'DELETE', `drvms/${id}`)).toMatchObject({ state: 'succeeded' });
}

/**
 * The groups that call this begin with one DRVM: `aula` of the department `demo`, with 0.2 vCPU on each node and no
 * process. They share it, so a group that moves or resizes it must delete it.
 */
export function withAula(): void {
  beforeAll(async () => {
    await deleteDrvms('aula');
    if ((await stack.list('drvms')).length > 0) return killProcesses();
    await eventually('all nodes are up', async () =>
      (await stack.list<NodeView>('nodes')).every(({ state }) => state === 'up'),
    );
    await succeed(stack, 'drvms', {
      name: 'aula',
      tenant: 'demo',
      cpu: 0.6,
      memoryMiB: 768,
      diskGiB: 3,
      nodes: 3,
      policy: 'spread',
    });
  }, 120_000);
}

export function setUpSite() {
  beforeAll(async () => {
    browser = await launchBrowser();
    // The demo's program would compute throughout.
    stack = await startStack('--no-demo');
    await create('tenants', { name: 'demo' });
    await create('tenants', { name: 'quimica', quota: { cpu: 4, memoryMiB: 4096, diskGiB: 20 } });
    supra = await createUser('supra', 'supra-admin');
    member = await createUser('marta', 'member', 'demo');
    stranger = await createUser('carlos', 'tenant-admin', 'quimica');
    // It takes a while to fire, which the other tests do not wait for.
    await create('alert-rules', {
      name: 'always',
      metric: 'node.memory',
      comparison: 'below',
      threshold: 101,
    });
  }, 300_000);
  // A page that stays open goes on polling. After `about:blank`, the next screen would need a new process.
  afterEach(async () => {
    for (const page of pagesInUse) await page.goto(`${stack.url}/healthz`);
    pagesInUse.clear();
  });
  afterAll(async () => {
    await browser?.close();
    await stack?.stop();
  }, 60_000);
}
