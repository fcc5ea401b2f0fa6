/** The bytes of a field such as `RssAnon:  12 kB`, in a file of /proc. */
export const kibibytes = (text: string, name: string): number =>
  1024 * Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(text)?.[1] ?? 0);

/** The text of a field; empty if the file has none. */
export const fieldOf = (text: string, name: string): string =>
  new RegExp(`^${name}:[ \\t]*(.*)`, 'm').exec(text)?.[1]?.trim() ?? '';
