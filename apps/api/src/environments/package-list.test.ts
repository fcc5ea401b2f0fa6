import { DrvsError, localize } from '@drvs/contracts';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { readEnvironmentFile } from './environment-file.js';
import { commonPlatform, ofMainArchitecture } from './environment-platform.js';
import { readSoftware } from './environment-requests.js';
import { readPackages, withKernels } from './package-list.js';
import { isRequested, requestedParts } from './requested.js';

const specsOf = ({ packages }) => packages.map(({ spec }) => spec);
const noticesOf = ({ notices }) => notices.map((notice) => localize(notice));

describe('a list of packages', () => {
  it.each([
    ['pandas, matplotlib', ['pandas', 'matplotlib']],
    ['R\r\nr-ggplot2 # plots', ['r-base', 'r-ggplot2']],
    ['numpy >= 2, <3; Pandas==2.2', ['numpy>=2,<3', 'pandas==2.2']],
    ['- conda-forge::scipy=1.13=py312_0\n- scipy=1.13', ['scipy=1.13=py312_0', 'scipy=1.13']],
    ['lab::samtools bwa', ['lab::samtools', 'bwa']],
    ['numpy pip::Course_Tools[a,b]>=1,<2', ['numpy', 'pip::course-tools[a,b]>=1,<2']],
    ['hdf5=*=mpi_openmpi_* pytorch[build=cuda*]', ['hdf5=*=mpi_openmpi_*', 'pytorch=*=cuda*']],
    ['numpy\nvariable::A=b, c # d', ['numpy', 'variable::A=b, c # d']],
  ])('is read from %j', (text, specs) => {
    expect(specsOf(readPackages([text], { channels: ['lab'] }))).toEqual(specs);
  });

  it.each([
    ['--channel=other', 'is not a package'],
    ['pip::--index-url=x', 'names a local path'],
    ['pip::--target=/x', 'has an option of pip that cannot be used'],
    ['other::bwa', 'names a channel that the site does not allow'],
    ['variable::A=b', 'no package is named'],
    ['channel::conda-forge', 'no package is named'],
    ['six channel::../x', 'is not a package'],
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
  '  - bioconda',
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
      'channel::conda-forge',
      'channel::lab',
      'numpy=2.1.3',
      'scipy>=1.13=py*',
      'pip::tomli>=2; python_version < "3.11"',
    ]);
    expect(list.channels).toEqual(['conda-forge', 'lab', 'more']);
    expect(noticesOf(list)).toEqual([
      'conda-forge replaces the channel defaults (lines: 3)',
      'channels that the site does not allow are left out: bioconda (lines: 5)',
      'packages for Windows or macOS are left out (lines: 8, 11)',
      expect.stringMatching(/^exact build strings are dropped.*\(lines: 7\)$/),
    ]);
  });

  it("keeps the versions of Python's own libraries only if it was made with conda-forge", () => {
    const withChannel = (name) =>
      specsOf(readEnvironmentFile(`channels: [${name}]\ndependencies: [libuuid=1.41.5=h5_0, six=1=py_0]`));
    expect(withChannel('defaults')).toEqual(['libuuid', 'six=1']);
    expect(withChannel('conda-forge')).toEqual(['libuuid=1.41.5', 'six=1']);
  });

  it.each([
    [
      '[conda-forge]',
      'ld_impl_linux-64=2=h1_0, libcxx=19=h2_0',
      ['ld_impl_linux-64=2=h1_0', 'libcxx=19=h2_0'],
    ],
    [
      '[conda-forge, defaults]',
      'ld_impl_linux-64=2=h1_0, libcxx=19=h2_0',
      ['ld_impl_linux-64=2', 'libcxx=19'],
    ],
    ['[conda-forge]', 'libcxx=19=h2_0, hdf5=1.14=mpi_mpich_h0_5', ['hdf5=1.14=*mpi_mpich*']],
    ['[]', 'libblas=3.9=25_win64_mkl, mkl_fft=1.3=py_mkl_0', ['libblas=3.9=*mkl*', 'mkl_fft=1.3']],
    ['[]', 'openssl=1.1.1, libgfortran=3, fftw=3=h1_0', ['openssl=1.1.1', 'libgfortran=3', 'fftw=3=h1_0']],
  ])('is adapted only if it is an export of another system or channel: %s %s', (channels, listed, specs) => {
    expect(specsOf(readEnvironmentFile(`channels: ${channels}\ndependencies: [${listed}]`))).toEqual(specs);
  });

  it('keeps its variables, also in the form for a change', () => {
    const list = readEnvironmentFile(
      'dependencies: [six]\nvariables:\n  A: 010\n  B: "x, $y # z"\n  C:\nvariable: {}',
    );
    expect(requestedParts(specsOf(list)).variables).toEqual(['A=010', 'B=x, $y # z', 'C=']);
    expect(specsOf(readPackages(specsOf(list)))).toEqual(specsOf(list));
    expect(noticesOf(list)).toEqual(['sections that conda does not know are ignored (lines: 6)']);
  });

  it('keeps the order of its channels, also in the form for a change', () => {
    const sources = { channels: ['more', 'lab'] };
    const list = readEnvironmentFile('channels: [lab, conda-forge]\ndependencies: [six]', sources);
    expect(readPackages([...specsOf(list), 'bwa'], sources)).toMatchObject({
      packages: ['channel::lab', 'channel::conda-forge', 'six', 'bwa'].map((spec) => ({ spec })),
      channels: ['lab', 'conda-forge', 'more'],
    });
    expect(() => readPackages(specsOf(list))).toThrow(
      '"channel::lab" names a channel that the site does not allow',
    );
  });

  it('leaves out a channel only if that cannot change a package', () => {
    const withChannels = (names) => readEnvironmentFile(`dependencies: [six]\nchannels: [${names}]`);
    expect(withChannels('pytorch, anaconda, r, conda-forge, own').leftOutChannels).toHaveLength(4);
    expect(() => withChannels('own, conda-forge')).toThrow(
      expect.objectContaining({
        message: '"own" names a channel that the site does not allow (lines: 2)',
        hint: expect.stringContaining('environments.channels'),
      }),
    );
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
        '"-i https://example.org", "git+ssh://example.org/x" names a URL that cannot be used (lines: 5, 6)',
        '"-r more.txt" names another file (lines: 8)',
        '"c=1" is not a package (lines: 9)',
      ].join('; '),
    );
  });

  it.each([
    ['dependencies:\n\t- numpy', 'line 2 is not valid YAML'],
    ['a: &a [x]\ndependencies:\n- *a', '"*a" is not a package (lines: 3)'],
    [
      'dependencies: [a]\nvariables:\n  PATH: /x\n  A B: c\n  D: "e\\nf"\n  G: [h]',
      'can set (lines: 3, 4, 5, 6)',
    ],
    ['dependencies: [a]\nvariables:\n- A=b', 'can set (lines: 3)'],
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
    expect(requestedParts(specsOf(list))).toEqual({
      packages: ['python=3.11', 'pip::flask>=3', 'pip::six==1.16'],
      hashes: { 'pip::six': ['sha256:ab'] },
      pipOptions: ['--prefer-binary'],
      variables: [],
    });
    expect(noticesOf(list)).toEqual([]);
  });

  it.each([
    ['-e git+git://a.example/x@v1#egg=x', ['git+https://a.example/x@v1#egg=x']],
    [
      'Y[b, c] @ https://a.example/y.zip#md5=ab ; os_name == "posix"',
      ['y[b,c]@https://a.example/y.zip#md5=ab; os_name == "posix"'],
    ],
    ['https://a.example/y.zip --hash sha256:AB', ['https://a.example/y.zip --hash=sha256:ab']],
    ['--no-binary a,b\n-f https://a.example\nx', ['--no-binary=a,b', '--find-links=https://a.example/', 'x']],
    ['-i https://pypi.org/simple/\n--extra-index-url https://site.example/simple\nx', ['x']],
  ])('keeps %j, also in the form for a change', (file, specs) => {
    const sources = { hosts: ['a.example'], pipIndex: 'https://site.example/simple/' };
    const read = specsOf(readEnvironmentFile(file, sources));
    expect(read).toEqual(specs.map((spec) => `pip::${spec}`));
    expect(specsOf(readPackages(read, sources))).toEqual(read);
  });

  it.each([
    ['git+https://b.example/z', 'environments.sourceHosts'],
    ['--extra-index-url https://b.example/simple', 'environments.sourceHosts'],
    ['y --hash=crc:ab', '--hash=sha256:'],
    ['y --no-binary y', 'a line of its own'],
  ])('is refused for %j', (line, remedy) => {
    expect(() => readEnvironmentFile(`x\n${line}`, { hosts: ['a.example'] })).toThrow(
      expect.objectContaining({
        message: expect.stringContaining('(lines: 2)'),
        hint: expect.stringContaining(remedy),
      }),
    );
  });

  it('that conda has exported names packages of conda', () => {
    expect(specsOf(readEnvironmentFile('numpy=2.1=py_0\nsix=1.16=pypi_0\n'))).toEqual([
      'numpy=2.1',
      'pip::six==1.16',
    ]);
  });
});

describe('an explicit list', () => {
  const md5 = 'a'.repeat(32);

  it('keeps its builds, channels and hashes, and the packages of pip that conda-lock lists', () => {
    const file = `# platform: linux-64
@EXPLICIT
https://conda.example/conda-forge/linux-64/r-base-1%214.4-h1_0.conda#${md5}
https://conda.example/lab/noarch/bwa-1-0.tar.bz2
# pip six @ https://a.example/six.whl#sha256=ab`;
    const sources = { channels: ['lab'], hosts: ['a.example'] };
    const specs = specsOf(readEnvironmentFile(file, sources));
    expect(specs).toEqual([
      `r-base=1!4.4=h1_0 --hash=md5:${md5}`,
      'lab::bwa=1=0',
      'pip::six@https://a.example/six.whl#sha256=ab',
    ]);
    expect(specsOf(readPackages(specs, sources))).toEqual(specs);
  });

  it.each([
    ['conda-forge/win-64', 'another system'],
    ['pkgs/main/linux-64', 'the channel defaults'],
    ['bioconda/noarch', 'a channel that the site does not allow'],
  ])('is refused for a file of %s', (path, cause) => {
    expect(() => readEnvironmentFile(`@EXPLICIT\nhttps://conda.example/${path}/a-1-0.conda`)).toThrow(cause);
  });
});

it('a file with any insertion yields a clear error, or packages that the form for a change reads alike', async () => {
  const inserted = fc.string({ unit: fc.constantFrom(...'-:=<>|&*![]{}#"\' \n\t/a1é\0;,\\'), maxLength: 12 });
  await fc.assert(
    fc.property(fc.constantFrom(FROM_WINDOWS, REQUIREMENTS), fc.nat(), inserted, (file, number, text) => {
      const at = number % file.length;
      let specs: string[];
      try {
        specs = specsOf(readEnvironmentFile(file.slice(0, at) + text + file.slice(at)));
      } catch (error) {
        return expect(error).toBeInstanceOf(DrvsError);
      }
      expect(specs.filter((spec) => !isRequested(spec))).toEqual([]);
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
