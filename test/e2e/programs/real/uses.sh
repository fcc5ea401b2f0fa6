#!/bin/bash
# uses.sh NAME: about a second of work for one program, in an empty folder beside the inputs `tree` and `numbers`.
# Its output, and its files whose paths begin with `result`, are the same in every run.
set -euo pipefail

slowly() { python3 -S /home/slowly.py "$@"; }

summarize_lines() { sort | cksum; }

write_sources() {
  for n in {1..8}; do printf '#include <stdlib.h>\nint f%d(void) { return atoi("%d"); }\n' "$n" "$n" >"f$n.c"; done
  echo 'int f1(), f8(); int main() { return f1() + f8() - 9; }' >main.c
}

use_sqlite3() {
  local insert='insert into t values (zeroblob(500));'
  {
    echo 'pragma journal_mode=wal; pragma synchronous=off; create table t(x);'
    for _ in {1..20}; do
      printf '%s\n' "$insert" '.connection 1' '.open rows.db' "$insert" '.connection 0' '.connection close 1'
      sleep 0.05
    done
  } | sqlite3 rows.db
  sqlite3 rows.db 'select count(*) from t; pragma integrity_check'
}

use_python() {
  python3 - <<'END'
import concurrent.futures, sqlite3, time
def connect():
    database = sqlite3.connect("counter.db", timeout=600, isolation_level=None)
    database.execute("pragma synchronous=off")
    return database
def count(keeps_connection):
    kept = connect()
    for _ in range(25):
        database = kept if keeps_connection else connect()
        database.execute("begin immediate")
        [(n,)] = database.execute("select n from counter")
        time.sleep(0.01)
        database.execute("update counter set n = ?", [n + 1])
        database.execute("commit")
        time.sleep(0.02)
connect().executescript("create table counter (n); insert into counter values (0)")
list(concurrent.futures.ThreadPoolExecutor().map(count, [True, False]))
print(*connect().execute("select n from counter"))
END
}

use_git() {
  export GIT_{AUTHOR,COMMITTER}_{NAME=ana,EMAIL=ana@example.org,DATE=2020-01-01T00:00Z}
  git init -q -b main
  for n in {1..4}; do
    tail -n "+$n" ../numbers >result
    git add result
    git commit -qm "version $n"
  done
  git checkout -q HEAD~2
  git status --short -uno
  git fsck
  git rev-parse main
}

use_gcc() {
  write_sources
  make -s -j2 CC=gcc CFLAGS=-O2 f{1..8}.o main.o
  gcc -o result ./*.o
  ./result
}

use_ccache() {
  write_sources
  for _ in miss hit; do
    for n in {1..4}; do CCACHE_DIR=$PWD/cache ccache gcc -c "f$n.c" -o "result$n.o"; done
  done
}

use_cp() { slowly 12 cp -axv ../tree result | summarize_lines; }

use_rsync() { rsync -ax --bwlimit=1200 ../numbers ../tree result; }

use_tar() {
  mkdir result
  slowly 80 tar -C .. --one-file-system -c tree | tar -C result -x
}

use_cpio() { printf '%s\n' ../tree/*/* | slowly 12 cpio --quiet -o -H newc | cpio --quiet -i --to-stdout >result; }

# zip reports its progress if the scan takes five seconds, as it may with a pause.
use_zip() {
  slowly 8 env -C .. zip -r "$PWD/tree.zip" tree | grep -v '^Scanning files' | summarize_lines
  slowly 16 unzip tree.zip -d result | summarize_lines
}

use_find() { slowly 8 find ../tree -xdev -type f | summarize_lines; }

use_du() { slowly 8 du -ax --inodes ../tree | summarize_lines; }

use_diff() {
  mkdir empty
  { slowly 16 diff -rN empty ../tree || [ $? = 1 ]; } | summarize_lines
}

use_gzip() { cat ../numbers{,,,} | gzip -9 | tee result.gz | gzip -d | slowly 2000 cat | cksum; }

# dd counts each short read or write in its summary.
use_dd() {
  dd if=/dev/urandom of=/dev/null bs=8M count=20 status=noxfer
  slowly 2000 dd if=../numbers bs=256K status=noxfer | dd of=result bs=100K iflag=fullblock status=none
}

use_xz() { cat ../numbers{,,,} | xz -2 -T2 --block-size=1MiB >result.xz; }

use_zstd() { zstd -q -17 ../numbers -o result.zst; }

use_sort() { sort -g -r -S 2M -T . ../numbers | cksum; }

use_vim() {
  head -n 40000 ../numbers >result
  vim -u NONE -i NONE -Nes -c 'for n in range(8) | %s/\d$/&&/ | write | endfor' -c quit result
}

use_r() {
  Rscript --default-packages=stats -e 'set.seed(1); total <- 0; used <- NULL
    for (i in 1:40) { total <- total + median(rnorm(3e5)); used <- c(used, sum(proc.time()[1:2])) }
    cat(total, "CPU time went back:", is.unsorted(used), fill = TRUE)'
}

use_java() {
  cat >Child.java <<'END'
import java.nio.file.*;
class Child {
  public static void main(String[] arguments) throws Exception {
    Process child = new ProcessBuilder("sleep", "600").start();
    Object key = Files.getAttribute(Path.of("Child.java"), "fileKey");
    for (int i = 0; i < 30; i++) Thread.sleep(50);
    System.out.println("same file: " + key.equals(Files.getAttribute(Path.of("Child.java"), "fileKey")));
    child.destroyForcibly();
    for (int i = 0; i < 100 && child.isAlive(); i++) Thread.sleep(50);
    System.out.println("child alive: " + child.isAlive());
  }
}
END
  java -Xmx48m -XX:TieredStopAtLevel=1 Child.java
}

use_psutil() {
  python3 - <<'END'
import psutil, time
child, me = psutil.Popen(["sleep", "600"]), psutil.Process()
used = []
for _ in range(50):
    used.append(sum(me.cpu_times()[:2]))
    assert me.children() == [child], "the child is not recognized"
    time.sleep(0.02)
child.terminate()
print(child.wait(), "CPU time went back:", used != sorted(used))
END
}

use_h5py() {
  python3 - <<'END'
import h5py, time
with h5py.File("data.h5", "w") as kept:
    for n in range(40):
        kept[f"first{n}"] = range(n)
        with h5py.File("data.h5", "r+") as second:
            second[f"second{n}"] = range(n)
        time.sleep(0.03)
with h5py.File("data.h5") as file:
    print(len(file), sum(data[:].sum() for data in file.values()))
END
}

use_node() {
  node - <<'END'
const [assert, fs] = [require('assert'), require('fs')];
const { dev } = fs.statSync('../tree');
let used = 0;
async function copy(from, to) {
  await require('timers/promises').setTimeout(5);
  const { user, system } = process.cpuUsage();
  assert(user + system >= used, 'CPU time went back');
  used = user + system;
  const status = await fs.promises.stat(from);
  if (status.dev !== dev) return;
  if (status.isFile()) return fs.promises.copyFile(from, to);
  fs.mkdirSync(to);
  for (const name of fs.readdirSync(from)) await copy(`${from}/${name}`, `${to}/${name}`);
}
copy('../tree', 'result');
END
}

use_perl() {
  perl -MFile::Find - <<'END'
find(sub {
  select undef, undef, undef, 0.006;
  $File::Find::prune = (lstat)[0] != $File::Find::topdev;
  $files++ if -f _;
}, '../tree');
print "$files files\n";
END
}

use_ruby() {
  ruby -rbenchmark -rpstore - <<'END'
store, first = PStore.new('result'), File.stat('.')
times = (1..40).map { |n| Benchmark.measure { store.transaction { store[n] = (1..300_000).sum { _1 % n } } }.total }
puts "CPU time went back: #{times.min < 0}, same device: #{File.stat('.').dev == first.dev}"
END
}

# Proving that 14 pigeons do not fit 13 holes takes hours, so the CPU limit ends the solver.
use_minisat() {
  awk 'BEGIN { print "p cnf 182 1197"; for (p = 0; p < 14; p++) {
    for (h = 1; h <= 13; h++) printf "%d ", 13 * p + h
    print 0
    for (q = 0; q < p; q++) for (h = 1; h <= 13; h++) print -(13 * p + h), -(13 * q + h), 0
  } }' >pigeons.cnf
  python3 - <<'END'
import psutil, subprocess, time
solver = psutil.Popen(["minisat", "-cpu-lim=2", "pigeons.cnf", "result"], stdout=subprocess.DEVNULL)
used = []
while solver.poll() is None:
    used.append(sum(solver.cpu_times()[:2]))
    time.sleep(0.05)
print(solver.returncode, "stopped near its limit:", 1.5 < used[-1] < 3.5, "CPU time went back:", used != sorted(used))
END
}

use_glpsol() {
  cat >assignment.mod <<'END'
set N := 1..130;
var x{N, N} >= 0;
minimize cost: sum{i in N, j in N} (i * j * 7919 mod 1009) * x[i, j];
s.t. rows{i in N}: sum{j in N} x[i, j] = 1;
s.t. columns{j in N}: sum{i in N} x[i, j] = 1;
end;
END
  glpsol --math assignment.mod --write result | grep OPTIMAL
}

# A Go program, which makes its system calls without the C library. With -o it would open its output for reading too, and stay.
use_age() {
  age-keygen -o key 2>public
  slowly 300 age -e -i key ../numbers | age -d -i key >result
}

# A static program.
use_busybox() { cat ../numbers{,,,} | busybox bzip2 >result.bz2; }

use_busybox_dd() {
  busybox dd if=/dev/urandom of=/dev/null bs=8M count=20 2>&1 | grep records
  slowly 2000 busybox dd if=../numbers bs=256K status=none | busybox sort -r >result
}

use_busybox_find() { slowly 8 busybox find ../tree -xdev -type f | summarize_lines; }

"use_$1"
