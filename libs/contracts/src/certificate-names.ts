/** The common names in certificates: agents ask for them, the API signs them, and peers check them. */

export const containerName = (drvmId: string, index: number): string => `drvs:${drvmId}:${index}`;

/** @param number its place in the roster; null while it has none */
export const agentName = (nodeName: string, number: number | null): string =>
  `drvs:cluster:${nodeName}${number === null ? '' : `:${number}`}`;

/** The number in an agent's certificate; null for an agent of a version without the roster. */
export function agentNumberOf({ subject }: { readonly subject: string }): number | null {
  const found = /^CN=drvs:cluster:[^:]+:(\d+)$/.exec(subject);
  return found && Number(found[1]);
}
