/** Ends the command under a Node.js that is too old, before other modules fail on it. npm only warns about `engines`. */
const NODE_MAJOR = 26;

if (Number.parseInt(process.versions.node, 10) < NODE_MAJOR) {
  process.stderr.write(
    `error: Node.js ${process.versions.node} is too old: ${NODE_MAJOR} or newer is needed (NodeTooOld)\n` +
      `hint:  Install Node.js ${NODE_MAJOR} or newer (https://nodejs.org) and run this again.\n`,
  );
  process.exit(1);
}
