/** The editor turns every line end into LF. This takes a file's text there and back without changing anything else. */

const BOM = '\uFEFF';

export interface EditedText {
  shown: string;
  /** The file's text for what is shown now. Null if its line ends are of several kinds, which cannot be restored. */
  restore: ((shown: string) => string) | null;
}

export function editedText(text: string): EditedText {
  const mark = text.startsWith(BOM) ? BOM : '';
  const [lineEnd = '\n', other] = new Set(text.match(/\r\n?|\n/g));
  return {
    shown: text.slice(mark.length).replace(/\r\n?/g, '\n'),
    restore: other === undefined ? (shown) => mark + shown.replaceAll('\n', lineEnd) : null,
  };
}
