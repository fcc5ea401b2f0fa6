// Debian systems made with mmdebstrap, once, in .cache/compose: a host with Docker, and the base images of the Compose
// files. No image registry is needed. Each base image behaves as the official one does where the Compose files rely on it.
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { commandOf, debianMirror } from '../../../libs/drvmm-core/src/host/packages.js';
import { standaloneNode } from '../../../scripts/package/standalone-node.mjs';

export const CACHE = join(import.meta.dirname, '../../../.cache/compose');
const AUTHORITIES = '/etc/site-authorities.crt';
const KEYRING = '/usr/share/keyrings/debian-archive-keyring.gpg';

export interface BaseImage {
  /** A tar archive of its files. */
  archive: string;
  /** Dockerfile instructions, as `docker import --change` takes them. */
  changes: string[];
}

const run = promisify(execFile);

/** @returns a folder, or an archive if `name` ends in `.tar` */
async function debian(name: string, suite: string, options: string[]): Promise<string> {
  const hash = createHash('sha256')
    .update([suite, ...options].join())
    .digest('hex');
  const target = join(CACHE, `${hash.slice(0, 8)}-${name}`);
  if (existsSync(target)) return target;
  const draft = join(CACHE, `draft-${name}`);
  await mkdir(CACHE, { recursive: true });
  await rm(draft, { recursive: true, force: true });
  const mmdebstrap = ['mmdebstrap', '--quiet', '--variant=apt', '--dpkgopt=force-unsafe-io', ...options];
  const source = `deb [signed-by=${KEYRING}] ${await debianMirror()} ${suite} main`;
  // An interrupted run leaves no mount behind.
  await run('unshare', ['--mount', ...mmdebstrap, suite, draft, source]);
  await rename(draft, target);
  return target;
}

/** Debian 12 has no Compose 2. */
export const dockerHost = (): Promise<string> =>
  debian('host', 'trixie', [
    '--include=docker.io,docker-cli,docker-compose,docker-buildx,ca-certificates,curl,iproute2,mount,openssl',
  ]);

/** It has this machine's settings for its package mirrors, as a site's own base image would. */
export async function nodeImage(): Promise<BaseImage> {
  const npm = join(realpathSync(commandOf('npm')!), '../..');
  const aptSetting = (await run('apt-config', ['dump', 'Acquire::Check-Valid-Until'])).stdout.trim();
  const archive = await debian('node.tar', 'bookworm', [
    ...(aptSetting ? [`--aptopt=${aptSetting}`] : []),
    '--include=libatomic1',
    `--customize-hook=install '${await standaloneNode()}' "$1/usr/local/bin/node"`,
    `--customize-hook=cp -r '${npm}' "$1/usr/local/lib/npm"`,
    '--customize-hook=ln -s ../lib/npm/bin/npm-cli.js "$1/usr/local/bin/npm"',
    `--customize-hook=upload /etc/ssl/certs/ca-certificates.crt ${AUTHORITIES}`,
    '--customize-hook=chroot "$1" useradd --uid 1000 --create-home node',
  ]);
  const registry = (await run('npm', ['config', 'get', 'registry'])).stdout.trim();
  return {
    archive,
    changes: [
      `ENV NODE_EXTRA_CA_CERTS=${AUTHORITIES} MAMBA_SSL_VERIFY=${AUTHORITIES} npm_config_registry=${registry}`,
    ],
  };
}

/** Debian 13, like the official image. Debian has no PostgreSQL 18 for it, so that comes from conda-forge. */
export async function postgresImage(): Promise<BaseImage> {
  const prefix = '/usr/lib/postgresql/18';
  const create = `micromamba create --yes --quiet --prefix "$1${prefix}" --relocate-prefix ${prefix}`;
  const archive = await debian('postgres.tar', 'trixie', [
    '--include=passwd',
    `--customize-hook=${create} --override-channels -c conda-forge postgresql=18`,
    '--customize-hook=chroot "$1" useradd --system --create-home --home-dir /var/lib/postgresql postgres',
  ]);
  // As in the official image, the first start runs a temporary server that listens only on the Unix socket.
  const entrypoint = `set -e
    if [ ! -s "$PGDATA/PG_VERSION" ]; then
      initdb --username="$POSTGRES_USER" --pwfile=<(echo "$POSTGRES_PASSWORD")
      echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
      pg_ctl --options="-c listen_addresses=''" --wait start
      createdb --username="$POSTGRES_USER" "$POSTGRES_DB"
      pg_ctl --wait stop
    fi
    exec postgres -c listen_addresses='*'`;
  return {
    archive,
    changes: [
      `ENV PATH=/usr/sbin:/usr/bin:${prefix}/bin PGDATA=/var/lib/postgresql/18/docker LANG=C.UTF-8`,
      'VOLUME /var/lib/postgresql',
      'USER postgres',
      'STOPSIGNAL SIGINT',
      `CMD ${JSON.stringify(['bash', '-c', entrypoint])}`,
    ],
  };
}

export async function redisImage(): Promise<BaseImage> {
  const archive = await debian('redis.tar', 'bookworm', [
    '--include=redis-server',
    '--customize-hook=chroot "$1" install -d -o redis -g redis /data',
  ]);
  return { archive, changes: ['VOLUME /data', 'WORKDIR /data', 'USER redis'] };
}

export async function micromambaImage(): Promise<BaseImage> {
  const archive = join(CACHE, 'micromamba.tar');
  await run('tar', ['-chf', archive, '--transform=s|.*|bin/micromamba|', commandOf('micromamba')!]);
  return { archive, changes: [] };
}
