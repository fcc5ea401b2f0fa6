#!/bin/bash
# workloads.sh NAME: repeats that workload in the folder NAME while the file `repeat` is there. Each checks its own result.
set -euo pipefail

compiler() {
  for n in 1 2 3; do echo "int f$n(void) { return $n; }" >"f$n.c"; done
  echo 'int f1(), f2(), f3(); int main() { return f1() + f2() + f3() - 6; }' >main.c
  make -s -B -j3 f1.o f2.o f3.o main.o
  cc ./*.o
  ./a.out
}

repository() {
  rm -rf source copy
  git init -q source
  seq 3000 | split -l 100 - source/
  git -C source add .
  git -C source -c user.name=a -c user.email=a@example.org commit -qm files
  git -C source gc -q
  git clone -q source copy
  diff -r -x .git source copy
}

pipelines() {
  cmp <(seq 200000 | gzip | gunzip | sort -rn | tac) <(seq 200000)
  seq 20 | xargs -P4 -n1 sh -c 'timeout 0.02 sleep 100 || test $? = 124'
  cmp <(seq 20 | parallel --will-cite -j3 -k echo) <(seq 20)
}

copies() {
  rm -rf source copy
  mkdir source
  seq 5000 | split -l 50 - source/
  rsync -a source/ copy/
  diff -r source copy
}

jvm() {
  echo 'class Sum { public static void main(String[] a) {
    System.exit(java.util.stream.IntStream.range(0, 1000).parallel().sum() == 499500 ? 0 : 1); } }' >Sum.java
  /usr/bin/java -Xmx48m Sum.java 2>java.log
}

javascript() {
  /usr/bin/node -e 'new worker_threads.Worker("setTimeout(() => {}, 200)", { eval: true });
    const server = http.createServer((_, response) => response.end("page")).listen(0, "127.0.0.1", async () => {
      assert.equal(await (await fetch("http://127.0.0.1:" + server.address().port)).text(), "page");
      server.close().closeAllConnections();
    })'
}

statistics() {
  Rscript -e 'stopifnot(sum(unlist(parallel::mclapply(1:8, function(i) i^2, mc.cores = 2))) == 204)'
}

pools() {
  /usr/bin/python3 -c 'import concurrent.futures, multiprocessing, numpy
with multiprocessing.Pool(3) as pool: assert sum(pool.map(abs, range(1000))) == 499500
with concurrent.futures.ProcessPoolExecutor(2) as pool: assert sum(pool.map(abs, range(100))) == 4950
matrix = numpy.memmap("matrix", dtype="f8", mode="w+", shape=(300, 300))
matrix[:] = 1
assert (matrix @ matrix).sum() == 27e6'
}

cd "$1"
while [ -e repeat ]; do "$1"; done
echo finished
