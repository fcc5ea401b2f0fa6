/** Small files that a crash never leaves in part. A separate entry point, so that its users load nothing else. */
export { readJson, syncPath, syncPathAsync, writeDurably, writeDurablyAsync } from './durable-file.js';
export { initPool, POOL_MARKER, poolIdIn } from './pool-marker.js';
export { StateFile } from './state-file.js';
