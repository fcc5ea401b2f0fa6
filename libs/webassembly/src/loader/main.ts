#!/usr/bin/env node
// The loader as a process of its own, so that it can be given limits: a module on standard input, the instrumented
// module on standard output. A refusal is an ErrorBody as JSON on standard error, with exit code 1.
import { readFileSync } from 'node:fs';
import { DrvsError } from '@drvs/contracts';
import { compressIfLarge } from './compression.js';
import { instrument } from './instrument.js';

try {
  const { module } = instrument(readFileSync(0));
  process.stdout.write(compressIfLarge(module));
} catch (thrown) {
  console.error(JSON.stringify(DrvsError.from(thrown).toBody()));
  process.exitCode = 1;
}
