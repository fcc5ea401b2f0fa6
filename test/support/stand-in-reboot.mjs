// A reboot for the nodes of a local stack, which share this host: the agent hangs, gets a new boot id, and is killed.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Each reboot adds its node to the file `reboots` in the folder.
 * @param whileAway a shell command, during which the agent hangs
 * @returns the stack's variables
 */
export function standInReboot(folder, whileAway) {
  const script = `#!/bin/sh
echo $SLURMD_NODENAME >>${folder}/reboots
(sleep 0.5; kill -STOP $PPID; ${whileAway}; date +%s%N >"\${DRVS_DRAIN_FILE%/*}/../boot-id"; kill -KILL $PPID) >/dev/null 2>&1 &`;
  writeFileSync(join(folder, 'reboot'), script, { mode: 0o755 });
  return { DRVS_REBOOT: join(folder, 'reboot'), DRVS_BOOT_ID_FILE: 'boot-id' };
}

/** A node fails with the text of the file `fault-NODE` in the folder, while that exists. @returns the stack's variables */
export function standInHealth(folder) {
  const script = `#!/bin/sh\n! cat ${folder}/fault-$SLURMD_NODENAME 2>/dev/null`;
  writeFileSync(join(folder, 'health'), script, { mode: 0o755 });
  return { DRVS_HEALTH_COMMAND: join(folder, 'health') };
}

/** @param data the stack's data folder */
export function writeFirstBootIds(data, nodes) {
  for (const node of nodes) writeFileSync(join(data, 'nodes', node, 'boot-id'), 'first');
}

/** Python that cannot move until `until` has run, since it has a TCP connection that was never accepted. */
export const pinnedPython = (until) => `import os, socket, time
server = socket.create_server(("127.0.0.1", 0)); client = socket.create_connection(server.getsockname())
print("pinned", flush=True)
${until}
client.close(); server.close()`;
