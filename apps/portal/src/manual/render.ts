/** Turns a page of the manual into HTML. Runs on the server only, so no browser loads the parser. */
import { posix } from 'node:path';
import GithubSlugger from 'github-slugger';
import { Marked, Renderer, type Token } from 'marked';
import { manualPath } from './address';

export interface ManualPage {
  /** The text of the first heading. */
  title: string;
  html: string;
  /** Each heading with the plain text up to the next. */
  sections: { anchor: string; heading: string; text: string }[];
}

const EXTERNAL = /^(https?|mailto):/;
const MARKUP = /<[^>]*>|&#?\w+;/g;
const COMMENT = /<!--.*?-->/gs;
/** The HTML that pages may use: an anchor, and an image with a width. Any other tag is shown as text. */
const ALLOWED_TAG = /(<a id="[\w-]+">|<\/a>|<img(?: (?:src|width|alt)="[^"<>]*")+>)/;

const escaped = (text: string): string => text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

const plainText = (tokens: Token[]): string =>
  tokens
    .map((token) =>
      'tokens' in token && token.tokens ? plainText(token.tokens) : 'text' in token ? token.text : '',
    )
    .join('');

/**
 * @param file the page's path in docs/, from which its relative links start
 * @param basePath the path below which the portal is served
 */
export function renderPage(markdown: string, file: string, basePath: string): ManualPage {
  const slugger = new GithubSlugger();
  const resolve = (href: string): string => posix.join('docs', posix.dirname(file), href);
  const imageUrl = (src: string): string => `${basePath}/manual/image${resolve(src).slice('docs'.length)}`;
  const headings: { anchor: string; heading: string }[] = [];

  const marked = new Marked({
    renderer: {
      heading({ tokens, depth }) {
        const heading = plainText(tokens);
        const anchor = slugger.slug(heading);
        headings.push({ anchor, heading });
        return `<h${depth} id="${escaped(anchor)}">${this.parser.parseInline(tokens)}</h${depth}>\n`;
      },
      link({ href, tokens }) {
        const label = this.parser.parseInline(tokens);
        if (href.startsWith('#')) return `<a href="${escaped(href)}">${label}</a>`;
        if (EXTERNAL.test(href)) return `<a href="${escaped(href)}" rel="noreferrer">${label}</a>`;
        const target = resolve(href);
        if (target.startsWith('docs/'))
          return `<a href="${escaped(basePath + manualPath(target.slice('docs/'.length)))}">${label}</a>`;
        // The rest of the repository is not installed, so the reader gets the file's path there.
        const path = target.replace(/#.*/, '');
        return plainText(tokens) === path ? label : `${label} (<code>${escaped(path)}</code> in the source)`;
      },
      image: ({ href, text }) => `<img src="${escaped(imageUrl(href))}" alt="${escaped(text)}">`,
      html: ({ text }) =>
        text
          .replace(COMMENT, '')
          .split(ALLOWED_TAG)
          .map((part, nth) =>
            nth % 2 === 0 ? escaped(part) : part.replace(/(?<= src=")[^"]*/, (src) => imageUrl(src)),
          )
          .join(''),
      // Wide tables and code scroll sideways, which a keyboard can do only where it has the focus.
      table(token) {
        return `<div class="scrolled" tabindex="0">${Renderer.prototype.table.call(this, token)}</div>\n`;
      },
      code: ({ text }) => `<pre tabindex="0"><code>${escaped(text)}</code></pre>\n`,
    },
  });
  const html = marked.parse(markdown, { async: false });
  const bodies = html.split(/<h\d id=.*?<\/h\d>/s).slice(1);
  const sections = headings.map((each, nth) => ({ ...each, text: bodies[nth]!.replace(MARKUP, ' ') }));
  return { title: headings[0]?.heading ?? file, html, sections };
}
