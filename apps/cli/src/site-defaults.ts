/** The cluster that a machine's users sign in to unless they name another: the file that DRVS_CLI_CONFIG names. */
import { readFileSync } from 'node:fs';
import { parseFingerprint } from '@drvs/contracts';
import type { TrustOptions } from './api/trust.js';
import { usage } from './failure.js';

export const SITE_SETTING_NAMES = ['DRVS_URL', 'DRVS_FINGERPRINT', 'DRVS_CA_FILE'];

export async function siteDefaults(path: string | undefined): Promise<TrustOptions & { url?: string }> {
  if (!path) return {};
  const { SettingsError, SettingsFile } = await import('@drvs/input/files');
  try {
    const file = SettingsFile.read(path, readFileSync, SITE_SETTING_NAMES);
    const reject = (key: string, message: string) => file.reject(key, { code: 'custom', message });
    const { DRVS_URL: url, DRVS_FINGERPRINT: fingerprint, DRVS_CA_FILE: ca } = file.values;
    if (url && !(/^https?:\/\//.test(url) && URL.canParse(url)))
      throw reject('DRVS_URL', 'must be a URL that begins with http:// or https://');
    if (!url && (fingerprint || ca)) throw reject('DRVS_URL', 'is required');
    if (fingerprint && !parseFingerprint(fingerprint))
      throw reject('DRVS_FINGERPRINT', 'must be as `drvs authority` prints it');
    if (fingerprint && ca) throw reject('DRVS_CA_FILE', 'must not be set beside DRVS_FINGERPRINT');
    return { url, fingerprint, ca };
  } catch (error) {
    throw error instanceof SettingsError ? usage(error.message, error.hint) : error;
  }
}
