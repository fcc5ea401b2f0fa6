/** Keeps the released subpath `@drvs/dvos/loader`. */
export * from '@drvs/webassembly/loader';
