/** Imports go one way: apps -> libs/dvos -> libs/drvmm-core -> libs/contracts; libs/policy and libs/client -> libs/contracts; apps never import each other. */
const mayImport = {
  'libs/contracts': [],
  'libs/policy': ['contracts'],
  'libs/client': ['contracts'],
  'libs/drvmm-core': ['contracts'],
  'libs/dvos': ['contracts', 'drvmm-core'],
};
const libraries = ['contracts', 'policy', 'drvmm-core', 'dvos', 'client'];

/** The folders of libs/dvos/src, from the top. No kind of DVOS imports another. */
const belowKinds = ['storage', 'wasm', 'sockets', 'loader', 'abi', 'driver'];
const dvosMayImport = {
  mol: belowKinds,
  batch: belowKinds,
  storage: ['sockets', 'abi', 'driver'],
  wasm: ['sockets', 'loader', 'abi', 'driver'],
  sockets: ['abi'],
  loader: [],
  abi: [],
  driver: [],
};

export default {
  forbidden: [
    ...Object.entries(mayImport).map(([from, allowed]) => ({
      name: `${from}-imports-only-what-is-below-it`,
      severity: 'error',
      from: { path: `^${from}/src` },
      to: {
        path: `^(apps/|libs/(${libraries.filter((name) => !allowed.includes(name) && `libs/${name}` !== from).join('|')})/)`,
      },
    })),
    ...Object.entries(dvosMayImport).map(([from, allowed]) => ({
      name: `dvos-${from}-imports-only-what-is-below-it`,
      severity: 'error',
      from: { path: `^libs/dvos/src/${from}/`, pathNot: '\\.test\\.ts$' },
      to: { path: '^libs/dvos/src/', pathNot: `^libs/dvos/src/(${[from, ...allowed].join('|')})/` },
    })),
    {
      name: 'apps-never-import-each-other',
      severity: 'error',
      from: { path: '^apps/([^/]+)/' },
      to: { path: '^apps/([^/]+)/', pathNot: '^apps/$1/' },
    },
    {
      name: 'through-the-door-only',
      comment: 'From outside, a library is imported by its name, never by a path inside it.',
      severity: 'error',
      from: { path: '^(apps|libs)/([^/]+)/' },
      to: {
        path: '^libs/([^/]+)/(src|dist)/',
        pathNot: ['^libs/$2/', '/(src|dist)/((loader|graphql|membership|storage)/)?index\\.(ts|js)$'],
      },
    },
    {
      name: 'no-circles',
      severity: 'error',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(/dist/|/\\.next/|/gen/|libs/dvos/src/guest/|libs/dvos/sdk/)' },
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    enhancedResolveOptions: {
      extensions: ['.ts', '.tsx', '.js', '.mjs', '.json'],
      conditionNames: ['import', 'node', 'default'],
    },
  },
};
