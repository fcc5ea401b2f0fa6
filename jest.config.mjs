/** Node itself loads the tests and the sources (test/runner): Jest's own module system takes seconds for each file. */
export default {
  runner: '<rootDir>/test/runner/child-processes.mjs',
  setupFiles: ['<rootDir>/test/runner/setup.mjs'],
  testSequencer: '<rootDir>/test/runner/longest-first.mjs',
  testMatch: [
    '<rootDir>/{apps,libs}/**/src/**/*.test.ts',
    '<rootDir>/libs/*/test/**/*.test.ts',
    '<rootDir>/test/**/*.test.{ts,tsx}',
  ],
  testPathIgnorePatterns: ['/node_modules/', ...(process.env.TEST_LAB ? [] : ['\\.lab\\.test\\.ts$'])],
  modulePathIgnorePatterns: ['/dist/', '/.next/', '<rootDir>/.cache/'],
  transform: {},
};
