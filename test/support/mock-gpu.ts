// A CDI file in the shape of NVIDIA's, for two cards that are /dev/zero and /dev/full.
import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';

/** @returns the text of `folder/nvidia.yaml` */
export function writeMockGpus(folder: string) {
  mkdirSync(`${folder}/lib`);
  writeFileSync(`${folder}/lib/libcuda.so.550.1`, 'driver\n');
  symlinkSync('libcuda.so.550.1', `${folder}/lib/libcuda.so.1`);
  for (const path of ['', 'lib', 'lib/libcuda.so.550.1']) chmodSync(`${folder}/${path}`, 0o755);
  const [first, second] = ['zero', 'full'].map(
    (name, nth) => `{ path: /dev/nvidia${nth}, hostPath: /dev/${name} }`,
  );
  const text = `cdiVersion: 0.5.0
kind: nvidia.com/gpu
devices:
  - { name: all, containerEdits: { deviceNodes: [${first}, ${second}] } }
  - { name: GPU-5f1c, containerEdits: { deviceNodes: [${first}] } }
  - { name: "0", containerEdits: { deviceNodes: [${first}] } }
  - { name: 1, containerEdits: { deviceNodes: [${second}] } }
containerEdits:
  env: [NVIDIA_VISIBLE_DEVICES=void]
  deviceNodes: [{ path: /dev/nvidiactl, hostPath: /dev/null }]
  mounts:
    - { hostPath: ${folder}/lib/libcuda.so.550.1, containerPath: /opt/lib/libcuda.so.550.1, options: [ro, bind] }
    - { hostPath: /usr/bin/true, containerPath: /usr/bin/true }
    - { hostPath: /tmp/nvidia-mps, containerPath: /tmp/nvidia-mps }
  hooks:
    - hookName: createContainer
      path: /usr/bin/nvidia-cdi-hook
      args: [nvidia-cdi-hook, create-symlinks, --link, "libcuda.so.1::/opt/lib/libcuda.so"]
    - hookName: createContainer
      path: /usr/bin/nvidia-ctk
      args: [nvidia-ctk, hook, update-ldcache, --folder, /opt/lib]
    - hookName: createContainer
      path: /usr/bin/nvidia-cdi-hook
      args: [nvidia-cdi-hook, enable-cuda-compat, --host-driver-version=550.1]
    - hookName: createContainer
      path: /usr/bin/nvidia-cdi-hook
      args: [nvidia-cdi-hook, update-application-profile]
`;
  writeFileSync(`${folder}/nvidia.yaml`, text);
  return text;
}
