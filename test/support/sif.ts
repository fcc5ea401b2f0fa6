// SIF files of busybox. test/bench/people.mjs runs one that Apptainer itself has built.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const DATA_OFFSET = 4_096;
const BUILD = `mkdir -p root/bin root/opt/tool root/.singularity.d/env; cd root; cp /bin/busybox bin
for name in $(bin/busybox --list | grep -vx busybox); do ln -s busybox bin/$name; done
echo "$1" >opt/tool/version; chmod 600 opt/tool/version
echo 'export PATH=/opt/tool:$PATH COLOR=blue' >.singularity.d/env/90-environment.sh
printf '#!/bin/sh\\necho runs "$@"\\n' >.singularity.d/runscript; chmod +x .singularity.d/runscript`;

/** @returns what `use` makes of the folder with `root` in it */
export function withBusybox(version: string, use: string): Buffer {
  const folder = mkdtempSync(join(tmpdir(), 'drvs-sif-'));
  try {
    execFileSync('sh', ['-ec', `${BUILD}; cd ..; ${use}`, 'sh', version], { cwd: folder });
    return readFileSync(join(folder, 'result'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export function sifOf(
  squashfs: Buffer,
  { fileSystem = 1, architecture = process.arch === 'arm64' ? '04' : '02' } = {},
): Buffer {
  const head = Buffer.alloc(DATA_OFFSET);
  head.write('#!/usr/bin/env run-singularity\n');
  head.write('SIF_MAGIC\u000001', 32, 'latin1');
  const descriptor = head.subarray(128);
  for (const [bytes, at, value] of [
    [head, 88, 1],
    [head, 96, 128],
    [descriptor, 17, DATA_OFFSET],
    [descriptor, 25, squashfs.length],
  ] as const)
    bytes.writeBigUInt64LE(BigInt(value), at);
  for (const [at, value] of [
    [0, 0x4004],
    [4, 1],
    [201, fileSystem],
    [205, 2],
  ])
    descriptor.writeInt32LE(value, at);
  descriptor.write(architecture, 209);
  return Buffer.concat([head, squashfs]);
}

export const busyboxSif = (version: string, more = ''): Buffer =>
  sifOf(withBusybox(version, `mksquashfs root result -quiet -no-progress ${more}`));

/** With this machine's Python, bash and the tools that generated sessions use. */
export const pythonSif = (): Buffer =>
  sifOf(
    withBusybox(
      'python',
      `programs=$(for name in python3 bash sqlite3 flock timeout nohup setsid rm cat; do echo /usr/bin/$name; done)
      library=$(/usr/bin/python3 -c 'import os; print(os.path.dirname(os.__file__))')
      cp -L --parents $programs $(ldd $programs $library/lib-dynload/*.so | grep -o '[[:space:]]/[^ ]*' | sort -u) root
      cp -L --parents /lib/*/libgcc_s.so.1 root
      cp -r --parents $library root; rm -rf root$library/test; mksquashfs root result -quiet -no-progress -noD -noF`,
    ),
  );
