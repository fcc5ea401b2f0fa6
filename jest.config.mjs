/** Node itself loads the tests and the sources (test/runner): Jest's own module system takes seconds for each file. */
export default {
  runner: 'jest-light-runner/child-process',
  setupFiles: ['<rootDir>/test/runner/setup.mjs'],
  testMatch: ['<rootDir>/{apps,libs}/**/src/**/*.test.ts', '<rootDir>/test/**/*.test.ts'],
  modulePathIgnorePatterns: ['/dist/', '/.next/', '<rootDir>/.cache/'],
  transform: {},
};
