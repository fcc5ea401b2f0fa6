import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { manualPath } from '../../apps/portal/src/manual/address.js';
import { Manual } from '../../apps/portal/src/manual/manual.js';
import { renderPage } from '../../apps/portal/src/manual/render.js';
import { HELP_PAGES, helpPageOf, MEMBER_PAGES } from '../../apps/portal/src/shell/help-pages.js';

const ROOT = join(import.meta.dirname, '../..');
const manual = new Manual(join(ROOT, 'docs'), '');

/** Whether the portal has the image, or the page and its anchor. */
async function isServed(url: string): Promise<boolean> {
  const [path, anchor] = url.replace(/^\/manual\/?/, '').split('#');
  if (path.startsWith('image/')) return (await manual.image(path.slice('image/'.length))) !== undefined;
  const page = await manual.page(path);
  return page !== undefined && (anchor === undefined || page.html.includes(` id="${anchor}"`));
}

describe('The Help link', () => {
  it('has a page for each route of the portal, and for no other', () => {
    const routes = globSync('**/page.tsx', { cwd: join(ROOT, 'apps/portal/src/app') })
      .filter((file) => !file.startsWith('manual/'))
      .map((file) => `/${file.replace('(portal)/', '').replace(/\/?page\.tsx$/, '')}`);
    expect(Object.keys(HELP_PAGES).sort()).toEqual(routes.sort());
  });

  it.each(Object.entries(HELP_PAGES))('leads from %s to %s, which exists', async (route, page) => {
    expect(helpPageOf(route.replace(/\[\w+]/g, 'quimica~aula'))).toBe(page);
    expect(await isServed(manualPath(page))).toBe(true);
  });

  it.each([...Object.keys(MEMBER_PAGES), '/set-password'])(
    "leads a member from %s to the student's page in their language",
    async (route) => {
      const [english, spanish] = ['en', 'es'].map((locale) =>
        manualPath(helpPageOf(route.replace('[name]', 'lab'), { role: 'member', locale })),
      );
      expect([english, spanish].map((url) => url.split('#')[0])).toEqual([
        '/manual/start/student',
        '/manual/es/estudiante',
      ]);
      expect([await isServed(english), await isServed(spanish)]).toEqual([true, true]);
    },
  );
});

describe('The search of the manual', () => {
  it.each([
    ['job history', 'en', '/manual/using/job-history'],
    ['templats', 'en', '/manual/using/leases#templates'],
    ['CONTRASENA', 'es', '/manual/es/estudiante'],
  ])('finds %j in %s at %s, and only sections that exist', async (query, locale, path) => {
    const paths = (await manual.search(query, locale)).map((hit) => hit.path);
    expect(paths.slice(0, 3)).toContainEqual(expect.stringContaining(path));
    for (const each of paths) expect(await isServed(each)).toBe(true);
  });

  it.each(['', '(*', 'zzzzqqqq', 'q'.repeat(100_000)])('finds nothing for nonsense (%#)', async (query) => {
    expect(await manual.search(query, 'en')).toEqual([]);
  });
});

describe('The first pages', () => {
  const textsOf = (messages) =>
    Object.values(messages).flatMap((each) => (typeof each === 'string' ? each : textsOf(each)));

  it.each([
    ['start/student.md', 'en'],
    ['start/researcher.md', 'en'],
    ['start/teacher.md', 'en'],
    ['es/estudiante.md', 'es'],
  ])('%s names only labels that the portal has', (page, locale) => {
    const read = (path) => readFileSync(join(ROOT, path), 'utf8');
    const known = textsOf(JSON.parse(read(`apps/portal/src/messages/${locale}.json`)));
    // Bold text is a label if it begins with a capital and is no sentence.
    const labels = [...read(`docs/${page}`).matchAll(/\*\*(.+?)\*\*/g)]
      .map(([, text]) => text)
      .filter((text) => /^[A-Z][^.]*$/.test(text));
    expect(labels.length).toBeGreaterThan(3);
    expect(labels.filter((label) => ![...known, 'JupyterLab', 'VS Code'].includes(label))).toEqual([]);
  });
});

describe('The manual', () => {
  it('serves every page, anchor and image that one of its pages links to', async () => {
    const links: { file: string; url: string }[] = [];
    for (const file of globSync('**/*.md', { cwd: join(ROOT, 'docs') })) {
      const { html } = await manual.page(manualPath(file).replace(/^\/manual\/?/, ''));
      for (const [, url] of html.matchAll(/ (?:href|src)="(?!https?:|mailto:)([^"]*)"/g))
        links.push({ file, url: url.startsWith('#') ? manualPath(file) + url : url });
    }
    const broken = [];
    for (const link of links) if (!(await isServed(link.url))) broken.push(link);
    expect(links.length).toBeGreaterThan(500);
    expect(broken).toEqual([]);
  });

  it('lists the pages of a folder that has no README', async () => {
    expect((await manual.page('decisions')).html).toContain(
      '<a href="/manual/decisions/0011-uplot">11. Charts with uPlot</a>',
    );
  });

  it('serves nothing from outside its folder, by a path or through a symbolic link', async () => {
    const root = mkdtempSync(join(tmpdir(), 'manual-'));
    try {
      mkdirSync(join(root, 'pages'));
      for (const file of ['outside.md', 'outside.png', 'pages/inside.md', 'pages/inside.png'])
        writeFileSync(join(root, file), '# Title');
      symlinkSync(join(root, 'outside.md'), join(root, 'pages/linked.md'));
      const small = new Manual(join(root, 'pages'), '');
      expect(await small.page('inside')).toMatchObject({ title: 'Title' });
      expect(await small.image('inside.png')).toMatchObject({ type: 'image/png' });
      for (const path of ['../outside', '..', join(root, 'outside'), 'linked', 'inside\0'])
        expect(await small.page(path)).toBeUndefined();
      for (const path of ['../outside.png', join(root, 'outside.png'), 'inside.md'])
        expect(await small.image(path)).toBeUndefined();
    } finally {
      rmSync(root, { recursive: true });
    }
  });
});

describe('A page of the manual', () => {
  const render = (markdown: string): string => renderPage(markdown, 'using/jobs.md', '/drvs').html.trim();

  it.each([
    ['[a](ssh.md#sessions)', '<a href="/drvs/manual/using/ssh#sessions">a</a>'],
    ['[a](../README.md#reference)', '<a href="/drvs/manual#reference">a</a>'],
    ['[a](../api/tasks/README.md)', '<a href="/drvs/manual/api/tasks">a</a>'],
    ['[a](../decisions/)', '<a href="/drvs/manual/decisions">a</a>'],
    ['[a](#limits)', '<a href="#limits">a</a>'],
    ['[a](https://criu.org)', '<a href="https://criu.org" rel="noreferrer">a</a>'],
    ['[changes](../../CHANGELOG.md#050)', 'changes (<code>CHANGELOG.md</code> in the source)'],
    ['[`prisma/code`](../../prisma/code)', '<code>prisma/code</code>'],
    [
      '![a "b"](../screenshots/a.webp)',
      '<img src="/drvs/manual/image/screenshots/a.webp" alt="a &#34;b&#34;">',
    ],
    ['a <img src="b.png" width="280">', 'a <img src="/drvs/manual/image/using/b.png" width="280">'],
    ['a <a id="b"></a><!-- c -->', 'a <a id="b"></a>'],
    ['stop <drvm>', 'stop &#60;drvm&#62;'],
    ['a <img src="b.png" onload="c">', 'a &#60;img src=&#34;b.png&#34; onload=&#34;c&#34;&#62;'],
  ])('renders %s', (markdown, html) => {
    expect(render(markdown)).toBe(`<p>${html}</p>`);
  });

  it("takes its title from the first heading, and gives headings GitHub's anchors", () => {
    const { title, html } = renderPage("# The `vm` DVOS\n## A job's page\n## Limits\n## Limits", 'a.md', '');
    expect(title).toBe('The vm DVOS');
    expect(html.match(/(?<= id=")[^"]+/g)).toEqual(['the-vm-dvos', 'a-jobs-page', 'limits', 'limits-1']);
  });

  it('lets a keyboard scroll tables and code', () => {
    expect(render('| a |\n| - |\n| [b](ssh.md) |')).toMatch(
      /^<div class="scrolled" tabindex="0"><table>.*<td><a href="\/drvs\/manual\/using\/ssh">b/s,
    );
    expect(render('```sh\ncat <a\n```')).toBe('<pre tabindex="0"><code>cat &#60;a</code></pre>');
  });
});
