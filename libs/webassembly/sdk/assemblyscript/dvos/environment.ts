// Arguments and environment of the program.
import { decodeText } from "./text";
import { args_get, args_sizes_get, environ_get, environ_sizes_get } from "./wasi";

const sizes: usize = memory.data(8, 4);

function strings(pointers: StaticArray<u32>): string[] {
  const result: string[] = [];
  for (let i = 0; i < pointers.length; i++) {
    const from = <usize>pointers[i];
    let length = 0;
    while (load<u8>(from + length) != 0) length++;
    result.push(decodeText(from, length));
  }
  return result;
}

/** The program's name first. */
export function programArguments(): string[] {
  args_sizes_get(sizes, sizes + 4);
  const pointers = new StaticArray<u32>(load<i32>(sizes));
  const buffer = new StaticArray<u8>(load<i32>(sizes, 4) + 1);
  args_get(changetype<usize>(pointers), changetype<usize>(buffer));
  return strings(pointers);
}

/** `NAME=value` each. */
export function environment(): string[] {
  environ_sizes_get(sizes, sizes + 4);
  const pointers = new StaticArray<u32>(load<i32>(sizes));
  const buffer = new StaticArray<u8>(load<i32>(sizes, 4) + 1);
  environ_get(changetype<usize>(pointers), changetype<usize>(buffer));
  return strings(pointers);
}

export function variable(name: string): string | null {
  const all = environment();
  const start = name + "=";
  for (let i = 0; i < all.length; i++) if (all[i].startsWith(start)) return all[i].substring(start.length);
  return null;
}
