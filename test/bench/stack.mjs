// The CPU time of a three-node stack's first start and of its idle minute, PostgreSQL included, against release 0.4.0.
import { compareWith } from './support/comparison.mjs';

const { failed } = await compareWith('0e55981f', ['start', 'idle'], 0.75);
process.exitCode = failed.length === 0 ? 0 : 1;
