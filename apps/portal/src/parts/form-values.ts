export interface FormValues {
  /** Without the spaces around it. */
  text(name: string): string;
  /** As it was typed: for a password, or a comment. */
  raw(name: string): string;
  /** Separated by spaces, commas or lines. */
  words(name: string): string[];
  lines(name: string): string[];
  /** Null if the field is empty. */
  number(name: string): number | null;
  isChecked(name: string): boolean;
  files(name: string): File[];
}

export function valuesOf(form: HTMLFormElement): FormValues {
  const data = new FormData(form);
  const raw = (name: string): string => String(data.get(name) ?? '');
  const text = (name: string): string => raw(name).trim();
  const split = (name: string, separator: RegExp): string[] =>
    text(name)
      .split(separator)
      .map((part) => part.trim())
      .filter(Boolean);
  return {
    text,
    raw,
    words: (name) => split(name, /[\s,]+/),
    lines: (name) => split(name, /\n/),
    number: (name) => (text(name) === '' ? null : Number(text(name))),
    isChecked: (name) => data.has(name),
    files: (name) =>
      data.getAll(name).filter((each): each is File => each instanceof File && each.name !== ''),
  };
}
