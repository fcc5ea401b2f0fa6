#!/usr/bin/env bash
# Compiles programs of others for a DRVM from the sources that Debian has of them, unchanged, as an administrator would:
#
#     libs/webassembly/test/upstream/build.sh FOLDER
#
# FOLDER gets sqlite3, bzip2, jq and jimsh as modules, and the sources beside them, for their own tests. What is there is not made anew.
set -euo pipefail
sdk=$(cd "$(dirname "$0")/../../sdk" && pwd)
script=$(realpath "$0")
mkdir -p "$1"
cd "$1"

made_by=$(cat "$script" "$sdk"/*.h "$sdk"/posix/*.* "$sdk"/posix/*/* | sha256sum)
[ "$(cat made-by 2>/dev/null)" = "$made_by" ] && exit
rm -f made-by

if [ ! -d sources ]; then
  # Lists and settings of its own: those of the machine stay as they are, and need not name sources.
  mkdir -p apt/lists/partial apt/archives/partial part
  echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main" >apt/sources.list
  settings=(-o "Dir::Etc::SourceList=$PWD/apt/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$PWD/apt/lists"
    -o "Dir::Cache=$PWD/apt" -o "APT::Sandbox::User=$(id -un)" -o Acquire::Retries=3)
  apt-get "${settings[@]}" -qq update
  (cd part && apt-get "${settings[@]}" -qq source --download-only --tar-only sqlite3 bzip2 jq jimtcl)
  for archive in part/*.orig.tar.*; do tar -xf "$archive" -C part; done
  rm -rf apt part/*.tar.*
  mv part sources
fi

clang=$(command -v clang-14 || command -v clang)
# Their warnings are their authors' business. Without optimization, the compiler is done in seconds.
compile=("$clang" --target=wasm32-wasi -isystem "$sdk/posix" -D_GNU_SOURCE -w)
link=(posix.o -lwasi-emulated-process-clocks -Wl,-z,stack-size=1048576,--strip-debug)
"${compile[@]}" -O1 -c "$sdk/posix/posix.c"

source=$(echo sources/bzip2-*)
"${compile[@]}" -O1 -o bzip2.wasm "$source"/{bzip2,blocksort,huffman,crctable,randtable,compress,decompress,bzlib}.c "${link[@]}"

# The interpreter in one file with which it begins to build itself; and for this machine, to compare.
source=$(echo sources/jimtcl-*)
"${compile[@]}" -O0 -o jimsh.wasm "$source/autosetup/jimsh0.c" "${link[@]}"
"$clang" -w -O0 -o jimsh "$source/autosetup/jimsh0.c"

# What its configure would find: wasi-libc has all functions of mathematics but `gamma`.
source=$(echo sources/jq-*)
functions=$(sed -n 's/^AC_CHECK_MATH_FUNC(\([a-z0-9_]*\)).*/\1/p' "$source/configure.ac" | grep -vx gamma | tr a-z A-Z)
mkdir -p jq/src
sed -e 's/\\/\\\\/g; s/"/\\"/g; s/^/"/; s/$/\\n"/' "$source/src/builtin.jq" >jq/src/builtin.inc
echo '#define JQ_VERSION "1.6"' >jq/src/version.h
"${compile[@]}" -O0 -Ijq -DIEEE_8087 -DHAVE_{MEMMEM,MKSTEMP,TIMEGM,STRPTIME,GMTIME_R,GMTIME,MKTIME,TM_TM_GMT_OFF} \
  $(printf -- '-DHAVE_%s ' $functions) -o jq.wasm $(ls "$source"/src/*.c | grep -v inject_errors) "${link[@]}"

# Its own makefile makes one file of its many.
source=$(echo "$PWD"/sources/sqlite3-*)
mkdir -p sqlite
make -s -C sqlite -f "$source/main.mk" "TOP=$source" "BCC=$clang -w" sqlite3.c shell.c >/dev/null
"${compile[@]}" -O0 -DSQLITE_THREADSAFE=0 -DSQLITE_OMIT_WAL -DSQLITE_MAX_MMAP_SIZE=0 -DSQLITE_OMIT_LOAD_EXTENSION -DHAVE_USLEEP \
  -o sqlite3.wasm sqlite/shell.c sqlite/sqlite3.c "${link[@]}"

rm -f -- *.o
echo "$made_by" >made-by
