import { readdirSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { extname, join, posix, relative } from 'node:path';
import { type ManualPage, renderPage } from './render';
import { type ManualHit, ManualIndex } from './search';

const IMAGE_TYPES: Readonly<Record<string, string>> = { '.webp': 'image/webp', '.png': 'image/png' };

/** The pages and images of a docs folder. A requested path is looked up in the folder's listing, so it cannot leave it. */
export class Manual {
  readonly #files: ReadonlySet<string>;
  /** By file, so at most one entry for each. */
  readonly #rendered = new Map<string, ManualPage>();
  #index: Promise<ManualIndex> | undefined;

  /** @param basePath the path below which the portal is served */
  constructor(
    private readonly folder: string,
    private readonly basePath: string,
  ) {
    this.#files = new Set(
      readdirSync(folder, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
        .sort(),
    );
  }

  /** @param path below /manual, such as `using/jobs`; a folder has its README, or else a list of its pages */
  async page(path: string): Promise<ManualPage | undefined> {
    const file = [`${path}.md`, path ? `${path}/README.md` : 'README.md'].find((each) =>
      this.#files.has(each),
    );
    return file ? this.#render(file) : this.#listOf(path);
  }

  async image(path: string): Promise<{ type: string; bytes: Buffer<ArrayBuffer> } | undefined> {
    const type = IMAGE_TYPES[extname(path)];
    return type && this.#files.has(path) ? { type, bytes: await this.#read(path) } : undefined;
  }

  /** The first search builds the index. */
  async search(query: string, locale: string): Promise<ManualHit[]> {
    this.#index ??= this.#buildIndex();
    return (await this.#index).search(query, locale);
  }

  async #buildIndex(): Promise<ManualIndex> {
    const index = new ManualIndex();
    for (const file of this.#files) if (file.endsWith('.md')) index.add(file, await this.#render(file));
    return index;
  }

  async #render(file: string): Promise<ManualPage> {
    const page = this.#rendered.get(file) ?? renderPage(String(await this.#read(file)), file, this.basePath);
    this.#rendered.set(file, page);
    return page;
  }

  async #listOf(folder: string): Promise<ManualPage | undefined> {
    const files = [...this.#files].filter((file) => posix.dirname(file) === folder && file.endsWith('.md'));
    if (files.length === 0) return undefined;
    const name = posix.basename(folder);
    const lines = [`# ${name.charAt(0).toUpperCase()}${name.slice(1)}`];
    for (const file of files) lines.push(`- [${(await this.#render(file)).title}](${posix.basename(file)})`);
    return renderPage(lines.join('\n'), `${folder}/README.md`, this.basePath);
  }

  #read(file: string): Promise<Buffer<ArrayBuffer>> {
    return readFile(join(/* turbopackIgnore: true */ this.folder, file));
  }
}
