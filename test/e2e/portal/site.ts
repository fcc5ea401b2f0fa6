import type { DrvmView, OperationView, ProcessRow } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, expect } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { launchBrowser, signIn, visit } from '../../support/browser.js';
import { operate } from '../../support/drvm-files.js';
import { eventually, type Stack, startStack } from '../../support/stack.js';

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
/** One page for each person, who signs in once: what was loaded once is not loaded again. */
export const pages = new Map<string, Page>();

export const open = async (person: Person, path = '/'): Promise<Page> => {
  const known = pages.get(person.name);
  if (known) {
    await visit(known, `${stack.url}${path}`);
    return known;
  }
  const context = await browser.newContext({ locale: 'en-GB', viewport: { width: 1360, height: 900 } });
  const page = await signIn(context, stack.url, person.name, person.password, path);
  pages.set(person.name, page);
  return page;
};
export const create = async <T>(what: string, body: object): Promise<T> => {
  const answer = await stack.rest<T>('POST', what, body);
  if (answer.status !== 201) throw new Error(`POST ${what}: ${JSON.stringify(answer.body)}`);
  return answer.body;
};
export const aula = async () => (await stack.rest<DrvmView>('GET', 'drvms/aula')).body;
export const processes = async () =>
  (await stack.rest<{ items: ProcessRow[] }>('GET', 'drvms/aula/processes')).body.items;

/** Makes room: on two processors a node has two thirds of a vCPU. */
export async function deleteDrvms(): Promise<void> {
  await eventually('no operation is in progress', async () =>
    (await stack.list<OperationView>('operations')).every(({ endedAt }) => endedAt !== null),
  );
  for (const { id } of await stack.list<DrvmView>('drvms'))
    expect(await operate(stack, 'DELETE', `drvms/${id}`)).toMatchObject({ state: 'succeeded' });
}

export function setUpSite() {
  beforeAll(async () => {
    browser = await launchBrowser();
    stack = await startStack();
    await create('tenants', { name: 'quimica', quota: { cpu: 4, memoryMiB: 4096, diskGiB: 20 } });
    const user = async (name: string, role: string, tenant?: string): Promise<Person> => {
      const { password } = await create<{ password: string }>('users', { name, role, tenant });
      return { name, password };
    };
    supra = await user('supra', 'supra-admin');
    member = await user('marta', 'member', 'demo');
    stranger = await user('carlos', 'tenant-admin', 'quimica');
    // It takes a while to fire, which the other tests do not wait for.
    await create('alert-rules', {
      name: 'always',
      metric: 'node.memory',
      comparison: 'below',
      threshold: 101,
    });
  }, 300_000);
  // A page that stays open goes on following the cluster.
  afterEach(async () => {
    for (const page of pages.values()) await page.goto('about:blank');
  });
  afterAll(async () => {
    await browser?.close();
    await stack?.stop();
  }, 60_000);
}
