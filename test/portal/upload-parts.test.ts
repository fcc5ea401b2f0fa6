import { decodeFrame, splitContents, TREE_BATCH_BYTES, TreeBatch } from '@drvs/contracts';
import { expect, it } from '@jest/globals';
import { pickedFiles } from '../../apps/portal/src/app/(portal)/drvms/[name]/files/chosen-files.js';
import { uploadParts } from '../../apps/portal/src/app/(portal)/drvms/[name]/files/upload-parts.js';

const picked = (path: string, content: string) =>
  Object.assign(new File([content], path.split('/').at(-1)!), { webkitRelativePath: path });

it('sends a folder as batches that the API accepts, parents first, and large files by themselves', async () => {
  const small = Array.from({ length: 1_200 }, (_, n) => picked(`año/${n % 3}/${n}`, `${n}`.repeat(n)));
  const large = picked('año/large', 'x'.repeat(TREE_BATCH_BYTES + 1));
  const parts = [...uploadParts(pickedFiles([large, ...small]))];
  expect(parts.pop()).toMatchObject({ path: 'año/large', bytes: large.size });
  const received = new Map<string, string | null>([['', null]]);
  for (const part of parts) {
    expect(part.body.size).toBeLessThan(3 * TREE_BATCH_BYTES);
    const { header, body } = decodeFrame(new Uint8Array(await part.body.arrayBuffer()));
    for (const [{ path }, content] of splitContents(TreeBatch.parse(header).entries, body)!) {
      expect(received.get(path.split('/').slice(0, -1).join('/'))).toBeNull();
      received.set(path, content && Buffer.from(content).toString());
    }
  }
  for (const file of small) expect(received.get(file.webkitRelativePath)).toBe(await file.text());
  expect(parts.length).toBeLessThan(10);
});
