import type * as Gql from '@/gen/graphql';
import { base64Of } from '@/parts/base64';
import type { FormValues } from '@/parts/form-values';

const MAX_FILE_KIB = 128;

/** What `SoftwareFields` hold; null if nothing. A file takes the place of the typed packages. */
export async function softwareOf({ files, lines }: FormValues): Promise<Gql.SoftwareInput | null> {
  const [file] = files('file');
  // The API refuses a file past its limit, so a little more is enough.
  if (file) return { file: await base64Of(file.slice(0, (MAX_FILE_KIB + 1) * 1024)) };
  return lines('packages').length > 0 ? { packages: lines('packages') } : null;
}
