/** Fetches an image into an OCI layout with skopeo, which runs without privileges. */
import { createHash } from 'node:crypto';
import { chown, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { DrvsError, type ImageSource, msg } from '@drvs/contracts';
import { program } from '../programs.js';
import { startChild } from './child.js';
import { refusal, tooLarge } from './converter/budget.js';
import { requireWithin, watched } from './disk-watch.js';
import { PULLER_UID } from './host-users.js';
import type { ImageJob } from './image-job.js';
import { resolveManifest } from './manifests.js';

/** The user cannot pass the folders above ours, so it becomes /tmp in a mount namespace of its own. */
const CONFINE = `mount --bind "$1" /tmp && uid=$2 && shift 2 &&
exec setpriv --reuid="$uid" --regid="$uid" --clear-groups --no-new-privs --pdeathsig KILL -- "$@"`;
const PASSED_ON = /^(https?_proxy|no_proxy|SSL_CERT_FILE|SSL_CERT_DIR)$/i;

/** @returns the layout's folder */
export async function pull(source: ImageSource & { kind: 'pull' }, job: ImageJob): Promise<string> {
  const { repository, version, isPlainHttp } = source;
  const folder = join(job.folder, 'pull');
  await mkdir(folder, { mode: 0o700 });
  await chown(folder, PULLER_UID!, PULLER_UID!);
  const skopeo = (args: string[], signal: AbortSignal) =>
    runSkopeo(folder, args, `${repository}${version}`, signal);
  let digest = '';
  let manifestText = '';
  const inspect = async (which: string): Promise<string> => {
    const options = ['--raw', '--no-creds', `--tls-verify=${!isPlainHttp}`];
    const bytes = await skopeo(['inspect', ...options, `docker://${repository}${which}`], job.signal);
    digest = `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
    manifestText = bytes.toString();
    return manifestText;
  };
  const { layers } = await resolveManifest(await inspect(version), (one) => inspect(`@${one.digest}`));
  refuseOtherAddresses(manifestText);
  const bytes = layers.reduce((sum, { size }) => sum + size, 0);
  if (bytes > job.maxBytes) throw tooLarge(job.maxBytes);
  await job.log(
    msg`pulling ${repository}@${digest}: ${layers.length} layers, ${Math.ceil(bytes / 2 ** 20)} MiB`,
  );
  // By digest, so that skopeo gets the manifest that was checked.
  const copy = [
    'copy',
    '--quiet',
    '--remove-signatures',
    '--src-no-creds',
    `--src-tls-verify=${!isPlainHttp}`,
  ];
  await watched(
    job.signal,
    () => requireWithin(folder, job.maxBytes),
    (signal) => skopeo([...copy, `docker://${repository}@${digest}`, 'oci:/tmp/layout:image'], signal),
  );
  return join(folder, 'layout');
}

/**
 * A manifest may name any address for a blob, and skopeo would fetch it. Its JSON parser merges repeated keys and ignores
 * their case, so every string of the text is checked.
 */
function refuseOtherAddresses(manifest: string): void {
  for (const [literal] of manifest.matchAll(/"(?:[^"\\]|\\.)*"/g)) {
    if (!['URLS', 'MANIFESTS'].includes((JSON.parse(literal) as string).toUpperCase())) continue;
    throw refusal(
      msg`the image refers to content outside its registry`,
      'Use an image without foreign layers.',
    );
  }
}

async function runSkopeo(
  folder: string,
  args: string[],
  reference: string,
  signal: AbortSignal,
): Promise<Buffer> {
  // Signatures are not checked: the administrator's list of registries is the policy.
  const command = [await program('skopeo'), '--insecure-policy', '--tmpdir=/tmp', ...args];
  const inherited = Object.entries(process.env).filter(([name]) => PASSED_ON.test(name));
  const env = { ...Object.fromEntries(inherited), HOME: '/tmp', XDG_RUNTIME_DIR: '/tmp' };
  const confined = ['--mount', '/bin/sh', '-c', CONFINE, 'sh', folder, String(PULLER_UID), ...command];
  const { process: child, done } = startChild('unshare', confined, { env, signal });
  try {
    return (await Promise.all([buffer(child.stdout!), done]))[0];
  } catch (error) {
    signal.throwIfAborted();
    const { message } = error as Error;
    const reason = /msg="(.*)"\s*$/.exec(message)?.[1]?.replaceAll('\\"', '"') ?? message;
    throw new DrvsError('NotFound', msg`${reference} cannot be pulled: ${reason}`, {
      hint: 'Check the reference, and that the nodes reach the registry. If it needs a login, save the image and import it.',
    });
  }
}
