import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import pg from 'pg';
import { openSecret } from '../../apps/api/src/server/secret/installation-secret.js';
import { runCommand } from '../../apps/cli/src/testing/command-line.js';
import { Site, soon } from '../support/site.js';
import { startSmtpServer } from '../support/smtp-server.js';
import { ROOT } from '../support/stack.js';

const TIMEOUT_MS = 300_000;
let site: Site;
let database: pg.Pool;
let secretFile: string;
beforeAll(async () => {
  site = await Site.start('a', 'b');
  database = new pg.Pool({ connectionString: site.databaseUrl });
  secretFile = join(site.folder, 'secret');
  await site.create('lab', ['a', 'b']);
}, TIMEOUT_MS);
afterAll(async () => {
  await database.end();
  await site.stop();
}, TIMEOUT_MS);

test.each(['this release', 'the first release'])(
  'a database of %s opens with its own secret alone',
  async (release) => {
    if (release === 'the first release') await database.query('DELETE FROM secret_check');
    const file = join(site.folder, release);
    const open = () => openSecret({ databaseUrl: site.databaseUrl, secretFile: file }, () => {});
    await expect(open()).rejects.toThrow(/is missing/);
    expect(existsSync(file)).toBe(false);
    writeFileSync(file, '');
    await expect(open()).rejects.toThrow(/is damaged/);
    writeFileSync(file, randomBytes(32));
    await expect(open()).rejects.toThrow(/is not the one/);
    writeFileSync(file, readFileSync(secretFile));
    await expect(open()).resolves.toBeDefined();
  },
);

test(
  'without its secret the API refuses to start; after re-keying, DRVMs run on and start again',
  async () => {
    const env = {
      DATABASE_URL: site.databaseUrl,
      DRVS_DATA: site.folder,
      DRVS_SECRET_FILE: secretFile,
      PORT: '0',
    };
    const rekey = () => runCommand(['secret', 'rekey', '--yes', '--json'], env);
    await site.rest('POST', 'webhooks', { url: `${site.api.url}/hook`, events: ['quota.approved'] });
    await using smtp = await startSmtpServer();
    await site.rest('PUT', 'settings/mail.smtp', { value: smtp.setting });
    const lives = await site.sleeper('lab', 'b');
    rmSync(secretFile);
    expect((await rekey()).stderr).toContain('an API process is running');
    await site.api.kill();
    await expect(
      promisify(execFile)(process.execPath, [join(ROOT, 'apps/api/dist/main.js')], { env }),
    ).rejects.toThrow(/is missing.*drvs secret rekey/);

    await database.query('UPDATE api_process SET ended_at = now()');
    expect(JSON.parse(String((await rekey()).stdout))).toMatchObject({
      isNewSecret: true,
      replaced: 4,
      actions: [expect.stringContaining('webhook'), expect.stringContaining('mail.smtp')],
    });
    expect(JSON.parse(String((await rekey()).stdout))).toMatchObject({ isNewSecret: false, replaced: 0 });
    await site.api.start();
    await site.untilHeard(['a', 'b']);
    expect(await lives()).toBe(true);
    await site.rest('GET', 'settings');
    await site.operate('POST', 'drvms/lab/stop');
    await site.operate('POST', 'drvms/lab/start');
    expect(await site.read('lab')).toBe('lab');
    await soon(
      'the agents have a leader again',
      async () =>
        (
          await database.query(
            'SELECT FROM cluster_authority WHERE leader IS NOT NULL AND led_at IS NOT NULL',
          )
        ).rowCount,
    );
  },
  TIMEOUT_MS,
);
