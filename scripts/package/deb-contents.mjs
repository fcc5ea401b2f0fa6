// What each Debian package holds and depends on.
import { dirname, join } from 'node:path';

/**
 * @typedef {object} Contents
 * @property {string} version
 * @property {string[]} description a summary, then lines of at most 79 characters
 * @property {string} depends
 * @property {string} [recommends]
 * @property {string} [suggests]
 * @property {boolean} [isPortable] it has no native code
 * @property {'cli' | 'agent' | 'server'} [part] staged into /usr/lib/drvs
 * @property {Record<string, string>} files the source of each, by its path in the package
 * @property {Record<string, string>} programs the same for executable files
 */

/** @param {string} name */
const documentsOf = (name) => ({
  [`usr/share/doc/${name}/copyright`]: 'LICENSE',
  [`usr/share/doc/${name}/packages.md`]: 'docs/operating/packages.md',
});

/** @param {string[]} names */
const units = (...names) =>
  Object.fromEntries(names.map((name) => [`lib/systemd/system/${name}`, `deploy/systemd/${name}`]));

/** @param {string} name */
const scriptsOf = (name) =>
  Object.fromEntries(
    ['postinst', 'prerm', 'postrm'].map((script) => [`DEBIAN/${script}`, `deploy/debian/${name}.${script}`]),
  );

/**
 * The packages depend on no version of each other, so the server and the agent of one host can be upgraded apart.
 * @param {{ node: string, nodeVersion: string, version: string }} release
 * @returns {Record<string, Contents>}
 */
export function packagesWith({ node, nodeVersion, version }) {
  const nodejs = `drvs-nodejs (>= ${nodeVersion})`;
  return {
    'drvs-nodejs': {
      version: nodeVersion,
      description: [
        'Node.js for DRVS',
        'The JavaScript runtime that the DRVS packages share. It is not in PATH, and',
        'does not conflict with the nodejs package.',
      ],
      depends: 'libc6 (>= 2.28), libgcc-s1, libstdc++6, libatomic1',
      files: { 'usr/share/doc/drvs-nodejs/copyright': join(dirname(node), '../LICENSE') },
      programs: { 'usr/lib/drvs/node/node': node },
    },
    drvs: {
      version,
      description: [
        'command line of DRVS',
        'DRVS shares a cluster among departments as virtual machines that span nodes.',
        'This package has the command that uses and manages a cluster.',
      ],
      depends: nodejs,
      isPortable: true,
      part: 'cli',
      files: { ...documentsOf('drvs'), 'etc/drvs/cli.conf': 'deploy/debian/cli.conf' },
      programs: { 'usr/bin/drvs': 'deploy/debian/drvs.sh' },
    },
    'drvs-server': {
      version,
      description: [
        'API and portal of DRVS',
        'DRVS shares a cluster among departments as virtual machines that span nodes.',
        'This package has the control plane, which keeps its state in PostgreSQL.',
      ],
      depends: `${nodejs}, adduser, libc6 (>= 2.28), libgcc-s1`,
      recommends: 'postgresql (>= 15), postgresql-client (>= 15), restic, ipmitool, ca-certificates',
      suggests: 'drvs, redis-server',
      part: 'server',
      files: {
        ...documentsOf('drvs-server'),
        ...units('drvs-server.service', 'drvs-portal.service', 'drvs-gateway.service'),
        'usr/share/drvs/server.conf': 'deploy/debian/server.conf',
      },
      programs: {
        ...scriptsOf('drvs-server'),
        'usr/bin/drvs-server': 'deploy/debian/drvs-server.sh',
        'usr/lib/drvs/create-database': 'deploy/debian/create-database.sh',
      },
    },
    'drvs-agent': {
      version,
      description: [
        'node agent of DRVS',
        'DRVS shares a cluster among departments as virtual machines that span nodes.',
        'This package makes a machine a node of such a cluster. It brings its own',
        'runc, CRIU and micromamba, outside PATH.',
      ],
      depends: `${nodejs}, adduser, mount, libc6 (>= 2.28)`,
      // A node for mol and batch DRVMs works without these.
      recommends: [
        'dbus, ca-certificates, iproute2, nftables, conntrack, iputils-arping, slirp4netns, wireguard-tools',
        'e2fsprogs, squashfs-tools, openssh-sftp-server, skopeo, xz-utils, bzip2, zstd',
      ].join(', '),
      suggests: 'qemu-system-x86, qemu-utils, ovmf, mmdebstrap, nfs-common, quota',
      part: 'agent',
      files: {
        ...documentsOf('drvs-agent'),
        ...units('drvs-agent.service', 'drvs-containers.service'),
        'usr/share/drvs/agent.conf': 'deploy/debian/agent.conf',
        'usr/share/drvs/without-root.conf': 'deploy/systemd/without-root.conf',
        'etc/needrestart/conf.d/drvs-agent.conf': 'deploy/debian/needrestart.conf',
      },
      programs: { ...scriptsOf('drvs-agent'), 'usr/bin/drvs-agent': 'deploy/debian/drvs-agent.sh' },
    },
  };
}
