/**
 * Replaces the contents of /home with a staged tree. The directory itself stays, with its mounts and its quota, so this
 * takes many renames. The staged tree's name in `state/import` records how far they are, and a crash is rolled forward:
 *
 *     <session>    being unpacked; discarded after a crash
 *     committed    complete and durable; /home has only old files, which move aside
 *     filling      /home has only new files, and the rest of them move in
 */
import { randomUUID } from 'node:crypto';
import { rmdir } from 'node:fs/promises';
import type { Directory } from './directory.js';

export const COMMITTED = 'committed';
export const FILLING = 'filling';

export async function commitStaged(imports: Directory, session: string): Promise<void> {
  await imports.move(session, imports, COMMITTED);
  await imports.sync();
}

/** Does nothing unless a tree was committed. The old files are left in `imports`. */
export async function rollForward(imports: Directory, home: Directory): Promise<void> {
  if (await imports.stat(COMMITTED)) {
    const name = `old-${randomUUID()}`;
    await imports.createDirectory(name);
    await using old = await imports.enter(name, 'write');
    await moveAll(home, old);
    await imports.move(COMMITTED, imports, FILLING);
    await imports.sync();
  }
  if (await imports.stat(FILLING)) {
    await using staged = await imports.enter(FILLING, 'write');
    await moveAll(staged, home);
    await rmdir(imports.pathOf(FILLING));
    await imports.sync();
  }
}

async function moveAll(from: Directory, to: Directory): Promise<void> {
  for (const name of await from.names()) await from.move(name, to);
  await to.sync();
  await from.sync();
}
