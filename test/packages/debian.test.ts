/** The Debian packages, unpacked into a folder. The scripts in test/vm install them under systemd. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { appendFile, mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { readConfig, SETTING_NAMES } from '../../apps/api/src/platform/config/config.js';
import { SITE_SETTING_NAMES } from '../../apps/cli/src/site-defaults.js';
import { NAMES, parseConfig } from '../../apps/node-agent/src/config.js';
import { versionOf } from '../../libs/dvos/src/host/programs.js';
import { criuCommand } from '../../libs/dvos/src/linux/host/checkpoint/criu-programs.js';
import { initProgramFolder } from '../../libs/dvos/src/supervisor/host/init-program.js';
import { buildPackages } from '../../scripts/package/deb.mjs';
import { describeWith } from '../support/requirements.js';

const DEPLOY = join(import.meta.dirname, '../../deploy/debian');
const UNITS = ['agent', 'containers', 'portal', 'server'].map((name) => `drvs-${name}.service`);
const run = promisify(execFile);
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'drvs-deb-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));

async function fileWith(text: string): Promise<string> {
  const path = join(folder, 'test.conf');
  await writeFile(path, text);
  return path;
}

describe('the configuration files', () => {
  const withExamples = async (name: string) =>
    (await readFile(join(DEPLOY, name), 'utf8')).replace(/^#(?=\w+=)/gm, '');

  test.each([
    // DRVS_LOCAL_POWER is set by `drvs up` alone.
    ['server.conf', SETTING_NAMES.filter((name) => name !== 'DRVS_LOCAL_POWER')],
    ['agent.conf', NAMES],
    ['cli.conf', SITE_SETTING_NAMES],
  ])('%s shows every setting', async (name, settings) => {
    expect((await withExamples(name)).match(/^\w+(?==)/gm)?.sort()).toEqual([...settings].sort());
  });

  test('have valid examples; variables win over them, and flags over variables', async () => {
    const DRVS_SERVER_CONFIG = await fileWith(await withExamples('server.conf'));
    expect(readConfig({ DRVS_SERVER_CONFIG, PORT: '8443', HOST: '' })).toMatchObject({
      port: 8443,
      host: '0.0.0.0',
      dataFolder: '/var/lib/drvs-server',
    });
    const DRVS_AGENT_CONFIG = await fileWith(await withExamples('agent.conf'));
    const environment = { DRVS_AGENT_CONFIG, DRVS_NODE_NAME: 'variable', DRVS_HOST: 'variable' };
    expect(parseConfig(['--host', 'flag'], environment)).toMatchObject({
      nodeName: 'variable',
      host: 'flag',
      shutdown: ['systemctl', 'poweroff'],
    });
  });

  test.each([
    ['PORT=70000', ':2: PORT must be at most 65535'],
    ['PORT=30.5', ':2: PORT must be a whole number'],
    ['DRVS_TLS=yes', ':2: DRVS_TLS must be one of on, off'],
    ['REDIS_URL=cache', ':2: REDIS_URL must be a URL such as redis://'],
    ['DRVS_TLS_CERT=/a.pem', ':2: DRVS_TLS_CERT'],
    ['DRVS_PORT=1', ':2: there is no setting "DRVS_PORT"'],
  ])("name the server's line with %s", async (line, expected) => {
    const DRVS_SERVER_CONFIG = await fileWith(`DATABASE_URL=postgresql://h/d\n${line}\n`);
    expect(() => readConfig({ DRVS_SERVER_CONFIG })).toThrow(DRVS_SERVER_CONFIG + expected);
  });

  test.each([
    ['DRVS_OFFER_CPU=0,5', ':3: DRVS_OFFER_CPU must be a number, without a unit or a comma'],
    ['DRVS_OFFER_MEMORY_MIB=8', ':3: DRVS_OFFER_MEMORY_MIB must be at least 192'],
    ['DRVS_PORTS=9-1', ':3: DRVS_PORTS is not a range within 1024-65535'],
    ['DRVS_NODE_NAME=Node_1', ':3: DRVS_NODE_NAME must be at most 63 lower-case letters'],
  ])("name the agent's line with %s", async (line, expected) => {
    const DRVS_AGENT_CONFIG = await fileWith(`DRVS_API_URL=http://h\nDRVS_DATA=/d\n${line}\n`);
    expect(() => parseConfig([], { DRVS_AGENT_CONFIG })).toThrow(DRVS_AGENT_CONFIG + expected);
  });

  test('do not keep containers from being stopped by a wrong line', async () => {
    const DRVS_AGENT_CONFIG = await fileWith(
      'DRVS_OFER_CPU=1\nDRVS_API_URL=http://h\nDRVS_DATA=/d\nDRVS_PORTS=x',
    );
    expect(parseConfig(['stop-containers'], { DRVS_AGENT_CONFIG })).toMatchObject({ data: '/d' });
  });

  test('do not keep containers from being stopped by mixed encodings', async () => {
    const DRVS_AGENT_CONFIG = await fileWith('# Física\nDRVS_API_URL=http://h\nDRVS_DATA=/d\n');
    await appendFile(DRVS_AGENT_CONFIG, '# año\n', 'latin1');
    expect(parseConfig(['stop-containers'], { DRVS_AGENT_CONFIG })).toMatchObject({ data: '/d' });
  });

  test('are not blamed for a wrong variable', async () => {
    const DRVS_SERVER_CONFIG = await fileWith('DATABASE_URL=postgresql://h/d\nPORT=1\n');
    expect(() => readConfig({ DRVS_SERVER_CONFIG, PORT: 'x' })).toThrow('the environment is invalid: PORT');
  });
});

describeWith('debian-packaging', 'micromamba')('the packages', () => {
  let files: Record<string, string>;
  const installed = (path: string) => join(folder, 'root', path);

  beforeAll(async () => {
    // In place of 120 MB of Node.js.
    const node = join(folder, 'node/bin/node');
    await mkdir(join(folder, 'node/bin'), { recursive: true });
    await writeFile(node, `#!/bin/sh\nexec '${process.execPath}' "$@"\n`, { mode: 0o755 });
    await writeFile(join(folder, 'node/LICENSE'), '');
    files = await buildPackages({ output: folder, node, isFast: true, programs: 'untested' });
    for (const [name, file] of Object.entries(files)) {
      await run('dpkg-deb', ['--extract', file, installed('')]);
      await run('dpkg-deb', ['--control', file, join(folder, `${name}-control`)]);
    }
  }, 300_000);

  test('share no file, belong to root and hold no source maps', async () => {
    expect(Object.keys(files)).toEqual(['drvs-nodejs', 'drvs', 'drvs-server', 'drvs-agent']);
    const lines: string[] = [];
    for (const file of Object.values(files))
      lines.push(
        ...(await run('dpkg-deb', ['--contents', file], { maxBuffer: 16 << 20 })).stdout.trim().split('\n'),
      );
    expect(lines.filter((line) => !/^([-d]rw[-x]r-[-x]r-[-x]|lrwxrwxrwx) root\/root /.test(line))).toEqual(
      [],
    );
    const paths = lines.filter((line) => line.startsWith('-')).map((line) => line.slice(line.indexOf(' ./')));
    expect(new Set(paths).size).toBe(paths.length);
    // dpkg deletes what it installed, so data must not be among it.
    expect(paths.filter((path) => /\.map$|^ \.\/var\//.test(path))).toEqual([]);
  }, 120_000);

  test('hold every source file that a node compiles', async () => {
    const native = 'libs/dvos/native';
    const { stdout } = await run('find', [installed(''), '-type', 'd', '-path', `*/${native}`]);
    const compared = await run('diff', ['-r', join(import.meta.dirname, '../..', native), stdout.trim()]);
    expect(compared.stdout).toBe('');
  });

  test('bring a runc and a CRIU that run, and a runc that loads libraries only from the package', async () => {
    const programs = installed('usr/lib/drvs/programs');
    const env = { LD_LIBRARY_PATH: join(programs, 'runc/lib') };
    expect((await run(join(programs, 'runc/bin/runc'), ['features'], { env })).stdout).toContain('"time"');
    const { stdout } = await run('readelf', ['--dynamic', join(programs, 'runc/bin/runc')]);
    expect(stdout.match(/(?<=path: \[).*(?=\])/g)).toEqual(['/usr/lib/drvs/programs/runc/lib']);
    expect(await versionOf(...criuCommand(join(programs, 'criu-forky')))).toMatch(/^4\./);
    expect((await run(join(programs, 'micromamba/bin/micromamba'), ['--version'])).stdout).toMatch(/^\d+\./);
    const compiled = basename(await initProgramFolder());
    await run('diff', ['-r', await initProgramFolder(), join(programs, compiled)]);
  });

  test('have scripts that parse, and that name only files which the packages hold', async () => {
    const scripts = [
      ...['usr/bin/drvs', 'usr/bin/drvs-agent', 'usr/bin/drvs-server', 'usr/lib/drvs/create-database'].map(
        installed,
      ),
      ...['drvs-server', 'drvs-agent'].flatMap((name) =>
        ['postinst', 'prerm', 'postrm'].map((script) => join(folder, `${name}-control`, script)),
      ),
    ];
    for (const script of scripts) {
      expect((await stat(script)).mode & 0o111).not.toBe(0);
      await run('sh', ['-n', script]);
      const named = (await readFile(script, 'utf8')).match(/\/usr\/(lib|share)\/drvs[\w/.-]*/g) ?? [];
      expect(named.filter((path) => !existsSync(installed(path)))).toEqual([]);
    }
  });

  test('have units that systemd accepts', async () => {
    const units = join(folder, 'units');
    await mkdir(units);
    for (const name of UNITS) {
      const text = await readFile(installed(`lib/systemd/system/${name}`), 'utf8');
      await writeFile(join(units, name), text.replace(/(?<==\+?)\/usr\//g, installed('usr/')));
    }
    const { stderr } = await run('systemd-analyze', [
      'verify',
      '--man=no',
      ...UNITS.map((name) => join(units, name)),
    ]);
    expect(stderr.split('\n').filter((line) => line.includes('drvs-'))).toEqual([]);
  }, 120_000);

  test('have programs that start, and report a wrong line of their file', async () => {
    const path = await fileWith('\uFEFF# Saved on Windows\r\nDRVS_DATTA="/srv"\r\nDRVS_ULR=x\r\n');
    const start = (app: string, variable: string, ...args: string[]) =>
      run(process.execPath, [installed(`usr/lib/drvs/apps/${app}`), ...args], {
        env: { [variable]: path, HOME: folder },
      }).catch((error: { stderr: string }) => error);
    const wrong = `error: ${path}:2: there is no setting "DRVS_DATTA"`;
    const said = `${wrong}\nhint:  Did you mean DRVS_DATA?\n`;
    expect(await start('node-agent/dist/main.js', 'DRVS_AGENT_CONFIG', 'check')).toMatchObject({
      code: 1,
      stderr: said,
    });
    expect(await start('api/dist/main.js', 'DRVS_SERVER_CONFIG', 'check')).toMatchObject({
      code: 1,
      stderr: said,
    });
    expect((await start('api/dist/portal.js', 'DRVS_SERVER_CONFIG')).stderr).toContain(`${path}:2: `);
    expect((await start('cli/dist/main.js', 'DRVS_CLI_CONFIG', 'login')).stderr).toContain(wrong);
  }, 120_000);
});
