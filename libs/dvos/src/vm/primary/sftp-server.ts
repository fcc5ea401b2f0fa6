/** A guest does not see the storage pool, so it gets its own copy of the SFTP server, which lasts until its next boot. */
import { randomUUID } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { TASK_UID } from '@drvs/contracts';
import { applicationsFolderOf } from '../../supervisor/files/applications-folder.js';
import { unless } from '../../supervisor/files/directory.js';
import type { Parts } from '../../supervisor/primary/parts.js';
import type { GuestAgent } from '../agent/guest-agent.js';
import { GuestFiles } from '../agent/guest-files.js';

/** One call at a time. @param folder the copy's path in the guest */
export async function copySftpServer(
  deps: Parts<'slice' | 'files'>,
  agent: GuestAgent,
  folder: string,
): Promise<void> {
  const files = new GuestFiles(agent);
  if (await files.stat(folder).catch(unless('ENOENT'))) return;
  const source = join(applicationsFolderOf(deps.slice.layout.poolFolder), basename(folder));
  const draft = `${folder}.${randomUUID()}`;
  await agent.runScript(`umask 022; rm -rf ${folder}.*; mkdir -p ${draft} && chown ${TASK_UID} ${draft}`);
  for (const name of await deps.files.guard(() => readdir(source))) {
    await files.call('create', join(draft, name), [0o755]);
    await files.write(join(draft, name), 0, await deps.files.guard(() => readFile(join(source, name))));
  }
  await agent.runScript(`mv ${draft} ${folder}`);
}
