import { createHash } from 'node:crypto';
import { globSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assemble } from '../../libs/webassembly/test/programs.js';
import { eventually } from './stack.js';

export const BALLAST = '/home/ballast';
const LINE = 'a line of the ballast\n';
const DOUBLINGS = 19;
/** Of BALLAST, which has 11 MiB. */
export const BALLAST_SUM = createHash('sha256')
  .update(LINE.repeat(2 ** DOUBLINGS))
  .digest('hex');

/** Makes sparse files of 3 MiB, /home/filler-XX, that together take a GiB of the DRVM's disk and none of the host's. */
const FILLER = `(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_filestat_set_size" (func $resize (param i32 i64) (result i32)))
  (memory (export "memory") 1) (data (i32.const 100) "home/filler-XX")
  (func (export "_start") (local $i i32)
    (loop $next
      (i32.store8 (i32.const 112) (i32.add (i32.const 97) (i32.div_u (local.get $i) (i32.const 26))))
      (i32.store8 (i32.const 113) (i32.add (i32.const 97) (i32.rem_u (local.get $i) (i32.const 26))))
      (if (call $open (i32.const 3) (i32.const 0) (i32.const 100) (i32.const 14) (i32.const 1)
        (i64.const 0x1fffffff) (i64.const 0x1fffffff) (i32.const 0) (i32.const 64)) (then unreachable))
      (if (call $resize (i32.load (i32.const 64)) (i64.const 3145728)) (then unreachable))
      (br_if $next (i32.lt_u (local.tee $i (i32.add (local.get $i) (i32.const 1))) (i32.const 342))))))`;

/** The copies of remote extents that a DRVM has below a folder. */
export const extentsOf = (folder: string, drvmId: string): string[] =>
  globSync(join(folder, `**/drvms/${drvmId}/data/extents/*`));

/**
 * Gives a DRVM with slices of 1 GiB a file with remote extents, without writing that much: the largest file leaves the
 * primary first.
 * @param run `drvs run DRVM` with these words; it throws when that fails
 * @param folder has the data of the nodes
 */
export async function addBallast(
  run: (...words: string[]) => Promise<unknown>,
  folder: string,
  drvmId: string,
) {
  const filler = join(folder, 'filler.wasm');
  writeFileSync(filler, assemble(FILLER));
  const double = 'cat ballast ballast > twice && mv twice ballast';
  await run(
    '/bin/sh',
    '-c',
    `cd /home; echo ${LINE.trim()} > ballast; for i in $(seq ${DOUBLINGS}); do ${double}; done; sync`,
  );
  const before = new Set(extentsOf(folder, drvmId));
  await run(filler);
  await eventually(
    'the ballast leaves the primary',
    async () =>
      new Set(extentsOf(folder, drvmId).flatMap((path) => (before.has(path) ? [] : path.split('-').at(-2))))
        .size >= 2,
    120_000,
  );
  await run('/bin/sh', '-c', 'rm /home/filler-*; sync');
}
