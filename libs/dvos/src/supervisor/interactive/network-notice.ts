/** A login says what its DRVM may connect to. Without a grant, `pip` only reports that no distribution matches. */
import { type ContainerSpec, INTERNET } from '@drvs/contracts';

const MAX_RANGES_SHOWN = 8;

/** The variable that the login's profile prints. It is set for each session, because grants change while a login task runs. */
export const networkNotice = (spec: Grants, label = 'Network'): Record<string, string> => ({
  DRVS_NETWORK_NOTICE: `${label}: ${reachOf(spec)}`,
});

type Grants = Pick<ContainerSpec, 'drvmName' | 'network' | 'site'>;

function reachOf({ drvmName, network, site }: Grants): string {
  const granted = [...new Set([network, site].flatMap((grant) => grant?.outbound ?? []))];
  const ranges = granted.filter((range) => range !== INTERNET);
  const more = ranges.length - MAX_RANGES_SHOWN;
  const listed = ranges.slice(0, MAX_RANGES_SHOWN).join(', ') + (more > 0 ? ` and ${more} more` : '');
  const proxy = site?.proxy ? ` Downloads go through the proxy ${site.proxy}.` : '';
  if (granted.includes(INTERNET))
    return `this DRVM can reach the internet${listed && ` and ${listed}`}.${proxy}`;
  const remedy = `An administrator can allow it: drvs drvm network ${drvmName} --outbound internet`;
  if (ranges.length === 0)
    return `this DRVM cannot reach other hosts, so pip, conda and git cannot download. ${remedy}`;
  return `this DRVM can reach only ${listed}.${proxy || ` pip, conda and git cannot download from elsewhere. ${remedy}`}`;
}
