import { DrvsError, type ImageSource, msg } from '@drvs/contracts';

const PLAIN_HTTP = 'http://';
const COMPONENT = '[a-z0-9]+(?:(?:\\.|_|__|-+)[a-z0-9]+)*';
/** The grammar of the OCI distribution specification, with the host required. */
const REFERENCE = new RegExp(
  `^(?<host>[^/]+)/(?<path>${COMPONENT}(?:/${COMPONENT})*)(?<tag>:\\w[\\w.-]{0,127})?(?<digest>@sha256:[0-9a-f]{64})?$`,
);

/** @param allowed the setting `images.registries`. @throws DrvsError InvalidInput, NotAllowed */
export function pullSourceOf(reference: string, allowed: readonly string[]): ImageSource {
  const { host, path, tag, digest } = REFERENCE.exec(reference)?.groups ?? {};
  // Container tools read a first part without a dot or a port as a name on their default registry.
  if (host === undefined || !/^localhost(:\d+)?$|^(?=.*[.:])[\w.-]+(:\d+)?$/.test(host)) {
    throw new DrvsError('InvalidInput', msg`${JSON.stringify(reference)} is not a full image reference`, {
      field: 'reference',
      hint: 'Write HOST[:PORT]/PATH:TAG. There is no default registry.',
    });
  }
  const registry = host.toLowerCase();
  const isPlainHttp = !allowed.includes(registry);
  if (isPlainHttp && !allowed.includes(PLAIN_HTTP + registry)) {
    const others = allowed.map((entry) => entry.replace(PLAIN_HTTP, '')).join(', ');
    throw new DrvsError('NotAllowed', msg`images may not be pulled from ${registry}`, {
      field: 'reference',
      hint: msg`${others && `Allowed: ${others}. `}A supra-administrator lists registries in the setting images.registries.`,
    });
  }
  return {
    kind: 'pull',
    repository: `${registry}/${path}`,
    version: digest ?? tag ?? ':latest',
    isPlainHttp,
  };
}
