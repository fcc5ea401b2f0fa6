import { freePort as unusedPort } from '../bench/support/ports.mjs';

const given = new Set<number>();
const isForContainers = (port: number) => port >= 20_000 && port < 30_000;

/** Never the same port twice, and none that an agent of another test may choose before the caller listens on it. */
export async function freePort(): Promise<number> {
  const port = await unusedPort();
  if (given.has(port) || isForContainers(port)) return freePort();
  given.add(port);
  return port;
}
