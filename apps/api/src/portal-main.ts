/** Starts the portal's server where the API's settings expect it, so that one configuration file serves both. */
import { DrvsError } from '@drvs/contracts';
import { readConfig } from './platform/config/config.js';

const SERVER = new URL('../../portal/.next/standalone/apps/portal/server.js', import.meta.url);
const LOOPBACK_OF: Record<string, string> = { '0.0.0.0': '127.0.0.1', '::': '::1' };

function portalEnvironment(): Record<string, string> {
  const { portalUrl, host, port } = readConfig(process.env);
  if (portalUrl === null) {
    throw new DrvsError('InvalidInput', 'PORTAL_URL is not set', {
      hint: 'Set it to where the portal shall listen, such as http://127.0.0.1:3001.',
    });
  }
  const portal = new URL(portalUrl);
  const api = LOOPBACK_OF[host] ?? host;
  return {
    HOSTNAME: portal.hostname.replace(/^\[|\]$/g, ''),
    PORT: portal.port || '80',
    API_URL: `http://${api.includes(':') ? `[${api}]` : api}:${port}`,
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
