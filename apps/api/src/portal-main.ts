/** Starts the portal's server where the API's settings expect it, so that one configuration file serves both. */
import { DrvsError } from '@drvs/contracts';
import { localApiUrl, readConfig } from './platform/config/config.js';

const SERVER = new URL('../../portal/.next/standalone/apps/portal/server.js', import.meta.url);

function portalEnvironment(): Record<string, string> {
  const config = readConfig(process.env);
  const { portalUrl } = config;
  if (portalUrl === null) {
    throw new DrvsError('InvalidInput', 'PORTAL_URL is not set', {
      hint: 'Set it to where the portal shall listen, such as http://127.0.0.1:3001.',
    });
  }
  const portal = new URL(portalUrl);

  return {
    HOSTNAME: portal.hostname.replace(/^\[|\]$/g, ''),
    PORT: portal.port || '80',
    API_URL: localApiUrl(config),
    NEXT_TELEMETRY_DISABLED: '1',
    KEEP_ALIVE_TIMEOUT: '65000',
  };
}

try {
  Object.assign(process.env, portalEnvironment());
} catch (error) {
  console.error(JSON.stringify({ level: 60, part: 'portal', ...DrvsError.from(error).toBody() }));
  process.exit(1);
}
await import(SERVER.href);
