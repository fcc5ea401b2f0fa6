import { DrvsError, localize, PackageSpec } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { readEnvironmentFile, readPackages, withKernels } from './package-list.js';

const specsOf = ({ packages }) => packages.map(({ spec }) => spec);

describe('a list of packages', () => {
  it.each([
    ['pandas, matplotlib', ['pandas', 'matplotlib']],
    ['R\r\nr-ggplot2 # plots', ['r-base', 'r-ggplot2']],
    ['numpy >= 2, <3; Pandas==2.2', ['numpy>=2,<3', 'pandas==2.2']],
    ['- conda-forge::scipy=1.13=py312_0\n- scipy=1.13', ['scipy=1.13']],
  ])('is read from %j', (text, specs) => {
    expect(specsOf(readPackages([text]))).toEqual(specs);
  });

  it.each([
    ['bioconda::samtools', 'the channel bioconda cannot be used'],
    ['--channel=other', 'is not a package'],
    ['./local.conda', 'is not a package'],
    [' ', 'no package is named'],
  ])('refuses %j', (text, message) => {
    expect(() => readPackages([text])).toThrow(message);
  });

  it('gains the kernel of each language, and keeps a chosen version', () => {
    expect(withKernels(['python=3.12', 'r-dplyr'])).toEqual([
      'python=3.12',
      'r-dplyr',
      'pip',
      'ipykernel',
      'r-base',
      'r-irkernel',
    ]);
  });
});

describe('an environment.yml', () => {
  const FROM_WINDOWS = [
    'name: base',
    'channels:',
    '  - defaults',
    'dependencies:',
    '  - numpy=2.1.3=py312h49bc9c5_0',
    '  - pywin32=307=py312h275cf98_3',
    '  - python=3.10',
    '  - vc14_runtime=14.42.34433=he29a5d6_23',
    'prefix: C:\\Users\\ana\\miniconda3',
  ].join('\r\n');

  it('from Windows loses its build strings and the packages of Windows, and says so', async () => {
    const list = await readEnvironmentFile(FROM_WINDOWS);
    expect(specsOf(list)).toEqual(['numpy=2.1.3', 'python=3.10']);
    expect(list.notices.map((notice) => localize(notice))).toEqual([
      'conda-forge replaces the channel defaults (lines: 3)',
      'packages for Windows or macOS are left out (lines: 6, 8)',
      expect.stringContaining('build strings are dropped'),
    ]);
  });

  it.each([
    ['channels: [conda-forge,\n  bioconda]\ndependencies: [a]', 'line 2: the channel bioconda'],
    ['dependencies:\n- pip\n- pip:\n  - torch\n  - jax', 'conda-forge is used: 4, 5'],
    ['dependencies:\n\t- numpy', 'line 2 is not valid YAML'],
    ['a: &a [x]\ndependencies:\n- *a', 'line 3: "…" is not a package'],
    ['pandas\nnumpy', 'has no list `dependencies`'],
  ])('is refused with its lines: %j', async (text, message) => {
    await expect(readEnvironmentFile(text)).rejects.toThrow(message);
  });

  it('yields only valid packages or a clear error, whatever is inserted', async () => {
    const inserted = fc.string({ unit: fc.constantFrom(...'-:=<>|&*![]{}#"\' \n\t/a1é\0'), maxLength: 12 });
    await fc.assert(
      fc.asyncProperty(fc.nat(FROM_WINDOWS.length), inserted, async (at, text) => {
        const outcome = await readEnvironmentFile(
          FROM_WINDOWS.slice(0, at) + text + FROM_WINDOWS.slice(at),
        ).catch((error) => error);
        if (outcome instanceof Error) return expect(outcome).toBeInstanceOf(DrvsError);
        expect(specsOf(outcome).filter((spec) => !PackageSpec.safeParse(spec).success)).toEqual([]);
      }),
      { seed: 43, numRuns: 500 },
    );
  });
});
