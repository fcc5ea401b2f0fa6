import { DrvsError, localize, PackageSpec } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { readEnvironmentFile } from './environment-file.js';
import { commonPlatform, ofMainArchitecture } from './environment-platform.js';
import { readSoftware } from './environment-requests.js';
import { readPackages, withKernels } from './package-list.js';

const specsOf = ({ packages }) => packages.map(({ spec }) => spec);
const noticesOf = ({ notices }) => notices.map((notice) => localize(notice));

describe('a list of packages', () => {
  it.each([
    ['pandas, matplotlib', ['pandas', 'matplotlib']],
    ['R\r\nr-ggplot2 # plots', ['r-base', 'r-ggplot2']],
    ['numpy >= 2, <3; Pandas==2.2', ['numpy>=2,<3', 'pandas==2.2']],
    ['- conda-forge::scipy=1.13=py312_0\n- scipy=1.13', ['scipy=1.13']],
    ['lab::samtools other::bwa', ['lab::samtools', 'bwa']],
    ['numpy pip::Course_Tools[a,b]>=1,<2', ['numpy', 'pip::course-tools[a,b]>=1,<2']],
    ['hdf5=*=mpi_openmpi_* pytorch[build=cuda*]', ['hdf5=*=mpi_openmpi_*', 'pytorch=*=cuda*']],
    ['hdf5=1.14.3=mpi_mpich_h0f54ddc_5', ['hdf5=1.14.3=*mpi_mpich*']],
    ['libblas=3.9.0=25_win64_mkl mkl_fft=1.3=py_mkl_0', ['libblas=3.9.0=*mkl*', 'mkl_fft=1.3']],
  ])('is read from %j', (text, specs) => {
    expect(specsOf(readPackages([text], { channels: ['lab'] }))).toEqual(specs);
  });

  it.each([
    ['--channel=other', 'is not a package'],
    ['pip::--index-url=x', 'names another index'],
    ['./local.conda', 'names a local path'],
    [' ', 'no package is named'],
  ])('refuses %j', (text, message) => {
    expect(() => readPackages([text])).toThrow(message);
  });

  it('gains the kernel of each language, and keeps a chosen version', () => {
    const asked = ['python=3.12', 'r-dplyr', 'pip::ipykernel'];
    expect(withKernels(asked)).toEqual([...asked, 'pip', 'ipykernel', 'r-base', 'r-irkernel']);
  });
});

const FROM_WINDOWS = [
  'name: base',
  'channels:',
  '  - defaults',
  '  - https://mirror.example/lab',
  '  - other',
  'dependencies:',
  '  - numpy=2.1.3=py312h49bc9c5_0',
  '  - pywin32=307=py312h275cf98_3',
  '  - scipy[version=">=1.13", build="py*"]',
  '  - pip:',
  '      - pywinpty==2.0',
  '      - tomli >= 2 ; python_version < "3.11"',
  'prefix: C:\\Users\\ana\\miniconda3',
].join('\r\n');
const REQUIREMENTS =
  '# tools\r\npython==3.11\r\n--prefer-binary\r\nFlask (>=3)  # web\r\nsix==1.16 \\\r\n  --hash=sha256:ab\r\n';

describe('an environment.yml', () => {
  it('from Windows loses what belongs to Windows and to other channels, and says so', () => {
    const list = readEnvironmentFile(FROM_WINDOWS, { channels: ['more', 'lab'] });
    expect(specsOf(list)).toEqual([
      'numpy=2.1.3',
      'scipy>=1.13=py*',
      'pip::tomli>=2; python_version < "3.11"',
    ]);
    expect(list.channels).toEqual(['conda-forge', 'lab', 'more']);
    expect(noticesOf(list)).toEqual([
      'conda-forge replaces the channel defaults (lines: 3)',
      'channels that the site does not allow are left out: other (lines: 5)',
      'packages for Windows or macOS are left out (lines: 8, 11)',
      expect.stringMatching(/^exact build strings are dropped.*\(lines: 7\)$/),
    ]);
  });

  it("keeps the versions of Python's own libraries only if it was made with conda-forge", () => {
    const withChannel = (name) =>
      specsOf(readEnvironmentFile(`channels: [${name}]\ndependencies: [libuuid=1.41.5=h5_0, six=1]`));
    expect(withChannel('defaults')).toEqual(['libuuid', 'six=1']);
    expect(withChannel('conda-forge')).toEqual(['libuuid=1.41.5', 'six=1']);
  });

  it('is refused by one message with every line that must change, and without a password', () => {
    const pip = [
      '-e .',
      'ok',
      '-i https://a:b@example.org',
      'git+ssh://example.org/x',
      'a @ file:///b',
      '-r more.txt',
      'c=1',
    ];
    expect(() =>
      readEnvironmentFile(`dependencies:\n- pip:\n${pip.map((line) => `  - ${line}\n`).join('')}`),
    ).toThrow(
      [
        '"-e .", "a @ file:///b" names a local path (lines: 3, 7)',
        '"-i https://example.org" names another index (lines: 5)',
        '"git+ssh://example.org/x" names a URL that cannot be used (lines: 6)',
        '"-r more.txt" names another file (lines: 8)',
        '"c=1" is not a package (lines: 9)',
      ].join('; '),
    );
  });

  it.each([
    ['dependencies:\n\t- numpy', 'line 2 is not valid YAML'],
    ['a: &a [x]\ndependencies:\n- *a', '"*a" is not a package (lines: 3)'],
    ['name: a\n', 'has no list `dependencies`'],
  ])('is refused with its lines: %j', (text, message) => {
    expect(() => readEnvironmentFile(text)).toThrow(message);
  });
});

describe('a requirements.txt', () => {
  it.each([
    ['UTF-8', Buffer.from(REQUIREMENTS)],
    ['UTF-8 with a byte-order mark', Buffer.from(`\ufeff${REQUIREMENTS}`)],
    ['UTF-16', Buffer.from(`\ufeff${REQUIREMENTS}`, 'utf16le')],
  ])('is read in %s', (_, bytes) => {
    const list = readSoftware({ file: bytes.toString('base64') }, {});
    expect(specsOf(list)).toEqual(['python=3.11', 'pip::flask>=3', 'pip::six==1.16']);
    expect(noticesOf(list)).toEqual([
      'options of pip are not used (lines: 3)',
      'hashes are not checked (lines: 5)',
    ]);
  });

  it('keeps the URLs of allowed hosts, and names the others', () => {
    const file = '-e git+git://a.example/x@v1#egg=x\nY @ https://a.example/y.zip\nhttps://b.example/z.zip';
    const list = readEnvironmentFile(file, { hosts: ['a.example'] });
    expect(specsOf(list)).toEqual([
      'pip::git+https://a.example/x@v1#egg=x',
      'pip::y@https://a.example/y.zip',
    ]);
    expect(specsOf(readPackages(specsOf(list), { hosts: ['a.example'] }))).toEqual(specsOf(list));
    expect(noticesOf(list)).toEqual([expect.stringContaining('"https://b.example/z.zip" (lines: 3)')]);
  });

  it('that conda has exported names packages of conda', () => {
    expect(specsOf(readEnvironmentFile('numpy=2.1=py_0\nsix=1.16=pypi_0\n'))).toEqual([
      'numpy=2.1',
      'pip::six==1.16',
    ]);
  });
});

it('a file with any insertion yields a clear error, or packages that the form for a change reads alike', () => {
  const inserted = fc.string({ unit: fc.constantFrom(...'-:=<>|&*![]{}#"\' \n\t/a1é\0;,\\'), maxLength: 12 });
  fc.assert(
    fc.property(fc.constantFrom(FROM_WINDOWS, REQUIREMENTS), fc.nat(), inserted, (file, number, text) => {
      const at = number % file.length;
      let specs: string[];
      try {
        specs = specsOf(readEnvironmentFile(file.slice(0, at) + text + file.slice(at)));
      } catch (error) {
        return expect(error).toBeInstanceOf(DrvsError);
      }
      expect(specs.filter((spec) => !PackageSpec.safeParse(spec).success)).toEqual([]);
      expect(specsOf(readPackages(specs))).toEqual(specs);
    }),
    { seed: 43, numRuns: 2_000 },
  );
});

describe('the platform of an environment', () => {
  const V2 = 'cx16 lahf_lm popcnt pni ssse3 sse4_1 sse4_2';
  const V3 = `${V2} avx avx2 bmi1 bmi2 f16c fma abm movbe xsave`;
  const node = (flags, glibc, cuda?, arch = 'x64') => ({
    arch,
    cpu: { architecture: arch, cpuFeatures: flags.split(' ') },
    libraries: { glibc, cuda },
  });

  it('has the lowest CPU level, glibc and CUDA of the main architecture', () => {
    const nodes = [
      node('fp', '2.17', '11.0', 'arm64'),
      node(V3, '2.36', '12.10'),
      node(V2, '2.41'),
      node(V3, '2.9', '12.4'),
    ];
    expect(commonPlatform(ofMainArchitecture(nodes), [])).toEqual({
      microarchitecture: 'x86_64_v2',
      glibc: '2.9',
      cuda: '12.4',
    });
  });

  it('has CUDA without a driver only if a package asks for it', () => {
    const cudaOf = (spec) => commonPlatform([node(V3, '2.36')], [spec]).cuda;
    expect([cudaOf('pytorch'), cudaOf('pytorch=*=cuda*')]).toEqual([undefined, '12.0']);
  });
});
