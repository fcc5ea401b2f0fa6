/**
 * A Python program that gives its own installation valid bytecode, which no task can write later. Packages bring most
 * of it, but the installer's copies lose the modification times that it is checked against. A source that has the
 * recorded size gets its time back, and the rest is compiled. The packages' own tests, which are half of the work, and
 * sources that do not compile are skipped.
 */
export const COMPILE_BYTECODE = `import compileall, glob, importlib.util, os, re, struct, sysconfig
library = sysconfig.get_path('stdlib')
for source in glob.iglob(glob.escape(library) + '/**/*.py', recursive=True):
    try:
        with open(importlib.util.cache_from_source(source), 'rb') as cache:
            magic, flags, time, size = struct.unpack('<4sIII', cache.read(16))
        if (magic, flags, size) == (importlib.util.MAGIC_NUMBER, 0, os.stat(source).st_size):
            os.utime(source, (time, time))
    except (OSError, struct.error):
        pass
compileall.compile_dir(library, maxlevels=50, quiet=2, rx=re.compile('/site-packages/[^/]+/(.+/)?tests/'))`;
