import { expect } from '@jest/globals';
import { eventually } from '../support/stack.js';
import type { StoredSite } from './stored-site.js';

/** Signs a user in with a password. @returns a function that posts within that session */
export async function signIn(site: StoredSite, name: string, password: string) {
  const post = (path: string, body: object, headers = {}) =>
    fetch(`${site.stack.url}/api/v1/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
  const login = await post('auth/login', { name, password });
  const session = {
    cookie: login.headers.get('set-cookie').split(';')[0],
    'x-csrf-token': (await login.json()).csrfToken,
  };
  return async (path: string, body: object) => (await post(path, body, session)).json();
}

/** A member of the department `physics`, whom the release creates and who acts with a token of their own. */
export class Member {
  readonly #stored: { token?: string };

  constructor(
    private readonly site: StoredSite,
    readonly name: string,
  ) {
    this.#stored = site.store(`member ${name}`, async () => {
      const { password } = await site.rest('POST', 'users', { name, tenant: 'physics', role: 'member' });
      const post = await signIn(site, name, password);
      const { token } = await post('tokens', { name, role: 'member' });
      expect(token).toBeDefined();
      return { token };
    });
  }

  rest = (method: string, path: string, sent?: object) =>
    this.site.rest(method, path, sent, this.#stored.token);

  /** @returns the job's path in the API */
  async submit(drvm: string, script: string, ...options: string[]): Promise<string> {
    const jobs = `drvms/${drvm}/jobs`;
    const { number } = await this.rest('POST', jobs, {
      script: `#!/bin/sh\n#SBATCH --mem=32\n${script}\n`,
      options,
    });
    return `${jobs}/${number}`;
  }

  untilPrinted = (job: string): Promise<string> =>
    eventually(`${job} prints`, async () => (await this.rest('GET', `${job}/output`)).text);

  /** @returns the output of the job, which must complete without a restart */
  async finish(job: string): Promise<string> {
    const ended = await eventually(`${job} ends`, () =>
      this.rest('GET', job).then((view) => view.endedAt && view),
    );
    const { text } = await this.rest('GET', `${job}/output`);
    expect({ ...ended, text }).toMatchObject({ state: 'COMPLETED', restarts: 0, text });
    return text;
  }

  /** Runs a script as a job. @returns its output and errors */
  run = async (drvm: string, script: string) => this.finish(await this.submit(drvm, script));
}
