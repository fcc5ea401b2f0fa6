// Lighthouse, as a desktop sees a page. It comes from the npm registry when it is run, and is no dependency of the repository.
// CHROME_PATH names another browser than Debian's Chromium.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

const VERSION = '13.5.0';

/** It now and then misses how the page began, says so by this code, and asks to be run again. */
const MISSED_BEGINNING = 'NO_NAVSTART';

export async function lighthouse(url, cookie, only = ['performance', 'accessibility', 'best-practices']) {
  const { stdout } = await run(url, cookie, only).catch((error) => {
    if (!String(error.stderr).includes(MISSED_BEGINNING)) throw error;
    return run(url, cookie, only);
  });
  const { categories, audits } = JSON.parse(stdout);
  const scores = Object.values(categories).map(({ id, score }) => [id, Math.round(score * 100)]);
  return { scores: Object.fromEntries(scores), audits };
}

const run = (url, cookie, only) =>
  promisify(execFile)(
    'npx',
    [
      '--yes',
      `lighthouse@${VERSION}`,
      url,
      '--quiet',
      '--preset=desktop',
      '--output=json',
      '--chrome-flags=--headless=new --no-sandbox --disable-gpu',
      `--extra-headers=${JSON.stringify({ Cookie: cookie })}`,
      `--only-categories=${only.join()}`,
    ],
    { maxBuffer: 1 << 28, env: { CHROME_PATH: '/usr/bin/chromium', ...process.env } },
  );
