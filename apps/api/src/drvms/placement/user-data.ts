/** Checks cloud-init's user data, whose errors would otherwise show only in a guest's log. */

import { DrvsError, type Localizable, MAX_USER_DATA_BYTES, msg } from '@drvs/contracts';
import { parseDocument } from 'yaml';
import { z } from 'zod';

const List = z.array(z.unknown()).nullish();
/** An unquoted command with a colon and a space is a mapping in YAML. */
const Commands = z
  .array(
    z.union([z.string(), z.array(z.unknown()), z.null()], 'expected a command; quote one that has a colon'),
  )
  .nullish();
const CloudConfig = z
  .looseObject({
    runcmd: Commands,
    bootcmd: Commands,
    packages: List,
    mounts: List,
    ssh_authorized_keys: z.array(z.string()).nullish(),
    write_files: z.array(z.looseObject({ path: z.string() })).nullish(),
  })
  .nullable();

const invalid = (reason: Localizable): DrvsError =>
  new DrvsError('InvalidInput', msg`the cloud-init data is not valid: ${reason}`, {
    field: 'userData',
    hint: 'Check it with `cloud-init schema --config-file FILE`.',
  });

function parseYaml(text: string): unknown {
  try {
    const document = parseDocument(text, { version: '1.1' });
    if (document.errors[0]) throw document.errors[0];
    return document.toJS();
  } catch (error) {
    throw invalid((error as Error).message.split('\n')[0]!.replace(/:$/, ''));
  }
}

/** @returns it with Unix line ends; undefined if it is empty. @throws DrvsError InvalidInput */
export function checkedUserData(given: string | undefined): string | undefined {
  const text = given?.trimStart().replace(/\r\n?/g, '\n');
  if (!text) return undefined;
  if (Buffer.byteLength(text) > MAX_USER_DATA_BYTES || /[\0\p{Cs}]/u.test(text))
    throw invalid(msg`it must be text of at most ${MAX_USER_DATA_BYTES} bytes`);
  if (text.startsWith('#!')) return text;
  if (!/^#cloud-config(\s|$)/.test(text)) throw invalid(msg`it must begin with #cloud-config or #!`);
  const [issue] = CloudConfig.safeParse(parseYaml(text)).error?.issues ?? [];
  if (issue) throw invalid([issue.path.join('.'), issue.message].filter(Boolean).join(': '));
  return text;
}
