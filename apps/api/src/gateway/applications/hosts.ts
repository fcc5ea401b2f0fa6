import type { ApplicationsUrl } from '../../platform/config/applications-url.js';

export const TICKET_PATH = '/.drvs/enter';
const LABEL = /^([a-z0-9]+|service-\d+)-[0-9a-f]{32}$/;

/** Whether a `Host` belongs to applications. The API and the portal never respond there. */
export function isApplicationHost(setting: ApplicationsUrl | undefined, host = ''): boolean {
  const hostname = host.toLowerCase().replace(/\.?(:\d*)?$/, '');
  if (setting?.lastPort !== undefined) {
    const port = Number(host.split(':')[1]);
    if (hostname === setting.hostname && port >= setting.port && port <= setting.lastPort) return true;
  }
  const dot = hostname.indexOf('.');
  return (
    ['localhost', setting?.hostname].includes(hostname.slice(dot + 1)) && LABEL.test(hostname.slice(0, dot))
  );
}
