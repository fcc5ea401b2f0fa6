import { chmodSync, mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, test } from '@jest/globals';
import { requireSiteFolder } from './site-folders.js';

test("a folder may lie beside the agent's data, but not in it or above it, however that is named", async () => {
  const root = realpathSync(mkdtempSync(`${tmpdir()}/drvs-folders-`));
  try {
    for (const name of ['pool/drvms', 'pool-software']) mkdirSync(`${root}/${name}`, { recursive: true });
    chmodSync(`${root}/pool-software`, 0o755);
    symlinkSync('pool', `${root}/alias`);
    const check = (path) => requireSiteFolder(root + path, [`${root}/alias`, '']);
    await expect(check('/pool-software')).resolves.toBeUndefined();
    for (const path of ['', '/pool', '/pool/drvms'])
      await expect(check(path)).rejects.toThrow('the data of DRVS');
  } finally {
    rmSync(root, { recursive: true });
  }
});
