import { msg } from '@drvs/contracts';
import { ARCHITECTURE, otherPlatform } from '../manifests.js';
import { refusal, shown } from './budget.js';
import type { Spool } from './spool.js';
import type { Node, Tree } from './tree.js';

/** By the `e_machine` field of an ELF header. */
const MACHINES: Partial<Record<number, string>> = {
  3: '386',
  21: 'ppc64le',
  22: 's390x',
  40: 'arm',
  62: 'amd64',
  183: 'arm64',
  243: 'riscv64',
};

/** What marks a folder as a root, or as a saved image. */
const MARKS = ['etc', 'usr', 'oci-layout', 'manifest.json'];

/** Other entries may be beside that folder: the metadata of an Incus image, or the `._` files of macOS. */
export function refuseWrapped(archive: Tree): void {
  if (['bin', 'etc', 'usr'].some((name) => archive.find(name))) return;
  if ([...archive.root.children.keys()].some((name) => /\.ovf$/i.test(name)))
    throw refusal(msg`an OVA must begin with its OVF file`);
  const folder = [...archive.root.children.keys()].find((name) =>
    MARKS.some((mark) => archive.find(`${name}/${mark}`)),
  );
  if (folder === undefined) return;
  throw refusal(
    msg`the archive's files are inside the folder ${shown(folder)}, not at its top`,
    "Archive that folder's contents: `tar -C FOLDER -cf image.tar .`",
  );
}

/** Refuses a root in which nothing could run here. A tarball names no architecture, so its programs decide. */
export function checkRoot(tree: Tree, spool: Spool): void {
  if (tree.root.children.size === 0) throw refusal(msg`the image is empty`);
  const shell = architectureOf(tree.find('bin/sh'), spool);
  let found = shell;
  if (shell === undefined) {
    for (const [, node] of tree.entries()) {
      found = architectureOf(node, spool) ?? found;
      if (found === ARCHITECTURE) break;
    }
  }
  if (found !== undefined && found !== ARCHITECTURE) throw otherPlatform(`linux/${found}`);
}

function architectureOf(node: Node | undefined, spool: Spool): string | undefined {
  if (node?.type !== 'file' || !node.isExecutable) return undefined;
  const header = spool.read(node, 20);
  if (header.length < 20 || header.toString('latin1', 0, 4) !== '\x7fELF') return undefined;
  const machine = header[5] === 2 ? header.readUInt16BE(18) : header.readUInt16LE(18);
  return MACHINES[machine] ?? `ELF machine ${machine}`;
}
