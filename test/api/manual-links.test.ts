import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from '@jest/globals';

const ROOT = join(import.meta.dirname, '../..');
const read = (path) => readFileSync(join(ROOT, path), 'utf8');
const isMissing = (path) => !existsSync(join(ROOT, path));
const pages = globSync(['*.md', 'docs/**/*.md', 'libs/webassembly/*.md'], { cwd: ROOT });

/** The targets of a page's relative links and images, from the repository's root. */
function linksOf(page) {
  const prose = read(page).replaceAll(/^ *```.*?^ *```$/gms, '');
  return [...prose.matchAll(/(?:\]\(|<img src=")([^\s:#)"]+)[#)"]/g)].map(([, to]) =>
    join(dirname(page), to),
  );
}

test('every relative link to a page or an image resolves', () => {
  const links = pages.flatMap((page) => linksOf(page).map((to) => ({ page, to })));
  const checked = links.filter(({ to }) => /^docs\/|\.(md|webp)$/.test(to));
  expect(checked.length).toBeGreaterThan(200);
  expect(checked.filter(({ to }) => isMissing(to))).toEqual([]);
});

test('every page that a document, a message or a comment names by its path exists', () => {
  const sources = globSync(
    [
      '{apps,libs}/*/{src,sdk}/**/*.{ts,tsx,json,h,c,inc,rs}',
      '{scripts,test,libs/*/test,libs/*/bench}/**/*.{ts,mjs,sh}',
      'deploy/*/*.service',
      '{Dockerfile,docker-compose.yml,drvs}',
    ],
    { cwd: ROOT },
  );
  const mentions = [...pages, ...sources].flatMap((file) =>
    (read(file).match(/\bdocs\/[\w/-]+\.md\b/g) ?? []).map((path) => ({ file, path })),
  );
  expect(mentions.length).toBeGreaterThan(20);
  expect(mentions.filter(({ path }) => isMissing(path))).toEqual([]);
});
