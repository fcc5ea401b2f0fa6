// Nodes are upgraded one after another, so for a while they have different versions of a task's libraries.
import { expect, test } from '@jest/globals';
import { inLab, json, NODES, PACKAGES, refusalOf, sh, until } from './site.js';

/** As a package manager does it: new files under the old names, but for a library with a minor version. */
const install = (node, version) =>
  sh(`cd ../${node}/packages; rm -f bash lib*.so.* table weights
    cp /bin/bash /usr/lib/*-linux-gnu/libc.so.6 .
    cp -L /usr/lib/*-linux-gnu/libtinfo.so.6 libtinfo.so.6.${version}; ln -s libtinfo.so.6.${version} libtinfo.so.6
    for file in bash libc.so.6; do head -c ${version} /dev/zero >>$file; done
    printf 'first\\nversion ${version}\\n' >table
    truncate -s 60M weights; echo ${version} >>weights`);

const script = (name, end) =>
  `exec 3<${PACKAGES}/table 4<${PACKAGES}/weights; unset LD_LIBRARY_PATH; read -u 3 line; echo $line
  until [ -e ${name} ]; do sleep 0.1; done; read -u 3 line; echo $line; ${end}`;
const BASH = `/usr/bin/env LD_LIBRARY_PATH=${PACKAGES} ${PACKAGES}/bash`;

export function packageTests() {
  test('keeps its versions on a node with newer or older ones, and its memory limit does not count them', async () => {
    for (const node of NODES) await install(node, node === 'node2' ? 2 : 1);
    await sh(`cat >versions.sh <<'END'\n${script('moved', 'python3 -c "print(len(bytes([1]) * 80_000_000))"')}\nEND
      drvs cp versions.sh lab:/home/`);
    const id = await inLab(
      `sbatch --parsable --mem=100M -w node1 -o versions.out --wrap "${BASH} versions.sh"`,
    );
    await until('it runs', async () => (await inLab('cat versions.out')) === 'first');
    const { pid } = (await json('ps lab')).find(({ job }) => job === Number(id));

    await sh('rm ../node2/packages/table');
    expect(await refusalOf(`migrate lab ${pid} --to node2`)).toContain(
      `no identical copy of ${PACKAGES}/table (`,
    );
    await install('node2', 2);
    for (const node of ['node2', 'node1']) await sh(`drvs migrate lab ${pid} --to ${node}`);
    await inLab('touch moved');
    await until('it ends', async () => (await json(`job show lab ${id}`)).endedAt);
    expect(await inLab('cat versions.out')).toBe('first\nversion 1\n80000000');
  });

  test('resumes with a personal account after all nodes were upgraded while it was suspended', async () => {
    await sh('drvs drvm create own --tenant fisica --accounts personal --cpu 1 --memory 512Mi --nodes node1');
    const pid = Number(await sh(`drvs run --detach own ${BASH} -c '${script('resumed', 'ls -A /tmp')}'`));
    await until('it runs', async () => (await sh(`drvs logs own ${pid}`)) === 'first\n');
    await sh('drvs drvm suspend own');
    for (const node of NODES) await install(node, 3);
    await sh('drvs drvm resume own; drvs run own /bin/touch resumed');
    expect(await sh(`drvs logs --follow own ${pid}`)).toBe('first\nversion 1\n');
    await sh('drvs drvm delete own --yes');
  });
}
