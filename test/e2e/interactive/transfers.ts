import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { ociLayout, tarOf } from '../../support/image-archives.js';
import { words } from '../../support/stack.js';
import { attempt, folder, rest, run, SLOW_MS, stack, tokens } from './site.js';

const contentOf = (path: string, init: RequestInit = {}): Promise<Response> =>
  fetch(`${stack.url}/api/v1/drvms/lab/files/content?path=${path}`, {
    ...init,
    headers: { authorization: `Bearer ${tokens.ana}`, 'content-type': 'application/octet-stream' },
  });

export function transferTests(): void {
  test(
    'by SFTP needs nothing of the image, and stops at the disk limit until files are removed',
    async () => {
      const layout = ociLayout([await tarOf([['etc/nsswitch.conf', { content: 'passwd: compat\n' }]])]);
      const archive = join(folder, 'empty.tar');
      writeFileSync(
        archive,
        await tarOf(Object.entries(layout).map(([name, content]) => [name, { content }])),
      );
      await stack.json(...words(`image import empty ${archive} --tenant fisica`));
      await stack.json(
        ...words(
          'drvm create bare --tenant fisica --owner ana --dvos linux --image empty --cpu 1 --memory 256Mi --disk 1Gi --on-demand --nodes 1',
        ),
      );
      await run('scp big bare@drvs:one; cat big big >double');
      // A start measures /home anew.
      await stack.json(...words('drvm stop bare'));
      const { id } = await rest('GET', 'drvms/bare');
      await run(`fallocate -l 992M ${stack.data}/pool/drvms/${id}/home/filler`);
      expect(await attempt('scp double bare@drvs:two')).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('the upload does not fit: /home uses'),
      });
      await run(
        `printf '%s\\n' 'get one back' 'rm one' 'rm two' 'put big three' | sftp -qb - bare@drvs; cmp big back`,
      );
      await stack.json(...words('drvm delete bare --yes'));
    },
    SLOW_MS,
  );

  test.each([
    ['replaced', 'tr a b <f >g; touch -r f g; mv g f', 'broken off'],
    ['rewritten', 'tr a b <f >g; cat g >f', 'broken off'],
    ['extended', 'echo more >>f', 40_000_005],
  ])('by REST never mixes the contents of a file that is %s meanwhile', async (_, change, outcome) => {
    await run(`ssh lab@drvs 'cat other/big other/big >f'`);
    const response = await contentOf('/home/f');
    await run(`ssh lab@drvs '${change}'`);
    expect(
      await response.arrayBuffer().then(
        ({ byteLength }) => byteLength,
        () => 'broken off',
      ),
    ).toBe(outcome);
    await run('ssh lab@drvs rm -f f g');
  });

  test('by REST fails when a program empties its folder, or when its path names a missing folder', async () => {
    async function* body(): AsyncGenerator<Buffer> {
      yield Buffer.alloc(1_048_576, 1);
      await run(`ssh lab@drvs 'until test -s build/.f.*; do sleep 0.02; done; rm -r build; mkdir build'`);
      yield Buffer.from('end');
    }
    await run('ssh lab@drvs mkdir build');
    const cut = await contentOf('/home/build/f', {
      method: 'PUT',
      body: body(),
      duplex: 'half',
    } as unknown as RequestInit);
    expect(await cut.text()).toContain('removed the unfinished upload');
    const slash = await contentOf('/home/build/missing/', { method: 'PUT', body: 'x' });
    expect(await slash.text()).toContain('not a directory');
    expect((await stack.drvs('cp', join(folder, 'small'), 'lab:/home/build/missing/')).stderr).toContain(
      'does not exist',
    );
    await run('ssh lab@drvs rmdir build');
  });
}
