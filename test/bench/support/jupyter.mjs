// What the notebook benchmarks share: a course that opens from Moodle, and bare JupyterLab with the same packages as its peer.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from './ports.mjs';
import { source } from './source.mjs';

const { eventually, words } = await source('test/support/stack.ts');
const { ltiBrowser, startLtiPlatform } = await source('test/support/lti-platform.ts');
const { APPLICATIONS } = await source('libs/contracts/src/applications.ts');

export const COURSE = 'optics';
const MAX_START_MS = 600_000;

/**
 * Creates the department `bench`, its environment `plots`, and a linked course whose students have the ids `s0`, `s1`…
 * @param size the template's options
 * @returns the platform
 */
export async function createCourse(stack, students, size) {
  const drvs = (line) => stack.json(...words(line));
  await drvs('tenant create bench');
  await drvs('environment build plots matplotlib-base --tenant bench');
  await drvs(`template create class --tenant bench --dvos linux --nodes 1 --environment plots ${size}`);
  const file = btoa('username,role\npaz,teacher');
  await stack.rest('POST', 'courses', { name: COURSE, tenant: 'bench', template: 'class', file });
  const moodle = await startLtiPlatform('moodle', stack.url);
  await drvs(`lti register moodle --kind moodle --site ${moodle.url} --client-id ${moodle.clientId}`);
  moodle.people[COURSE] = [
    { id: 'paz', role: 'Instructor' },
    ...Array.from({ length: students }, (_, at) => ({ id: `s${at}`, username: `s${at}` })),
  ];
  const teacher = ltiBrowser(stack.url);
  await teacher.click(moodle, 'paz', COURSE);
  await stack.rest('POST', `courses/${COURSE}/lti`, { ticket: teacher.ticket() });
  await drvs(`lti sync ${COURSE}`);
  await eventually(
    'the DRVMs exist',
    async () => (await stack.list('operations')).every(({ endedAt }) => endedAt),
    MAX_START_MS,
  );
  return moodle;
}

/** Installs the packages of `plots` and JupyterLab on the host. @returns the environment's folder */
export async function installBare(stack) {
  const prefix = join(stack.data, '../bare-environment');
  const { packages } = await stack.json('environment', 'show', 'plots');
  execFileSync('micromamba', [
    ...words(`create -qy -p ${prefix} --override-channels -c conda-forge jupyterlab`),
    ...packages,
  ]);
  return prefix;
}

/** Starts it in an empty home, and resolves when it listens. */
export async function startBare(prefix, ...more) {
  const home = mkdtempSync(`${prefix}-home-`);
  const url = new URL(`http://127.0.0.1:${await freePort()}`);
  const options = APPLICATIONS.jupyterlab.argv
    .slice(1)
    .map((each) => each.replace(/^--port=.*/, `--port=${url.port}`));
  const server = spawn(
    join(prefix, 'bin/python'),
    ['-m', 'jupyterlab', '--allow-root', ...options, ...more],
    {
      cwd: home,
      env: { HOME: home, PATH: `${prefix}/bin:/usr/bin:/bin` },
      stdio: 'ignore',
    },
  );
  await eventually('it listens', () => fetch(`${url}api`), MAX_START_MS);
  return { url, [Symbol.asyncDispose]: async () => server.kill() && (await once(server, 'exit')) };
}
