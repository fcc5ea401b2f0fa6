import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { diagnoseDefaultImage, pinImage, replaceDefaultImage } from './pool-images.js';

const pool = mkdtempSync(join(tmpdir(), 'drvs-images-'));
const at = (path) => join(pool, path);
afterAll(() => rmSync(pool, { recursive: true }));

test('a new default image reaches new DRVMs only, and doctor follows its age', async () => {
  const diagnose = () => diagnoseDefaultImage(at('images'));
  expect(await diagnose()).toBeUndefined();
  mkdirSync(at('images'));
  writeFileSync(at('images/default.qcow2'), 'old');
  await pinImage(at('drvms/old'), null);
  expect((await diagnose()).detail).toContain('lacks');

  writeFileSync(at('image.qcow2'), 'new');
  writeFileSync(at('sources'), 'deb file:/mirror bookworm-security main\n');
  await replaceDefaultImage(at('images'), at('image.qcow2'));
  for (const name of ['old', 'new']) {
    await pinImage(at(`drvms/${name}`), null);
    expect(readFileSync(at(`drvms/${name}/image`), 'utf8')).toBe(name);
  }
  expect((await diagnose()).status).toBe('ok');
  utimesSync(at('images/default.qcow2.sources'), 0, 0);
  expect(await diagnose()).toMatchObject({
    status: 'warning',
    detail: expect.stringContaining('1970-01-01'),
  });
});
