/** What a person has picked or dropped, as a flat list in which each folder precedes its contents. */

export interface Chosen {
  /** Relative to the folder that receives it. */
  path: string;
  /** Null for a folder. */
  file: File | null;
}

export const topNameOf = ({ path }: Chosen): string => path.split('/', 1)[0]!;

/** A picker lists only files, so empty folders are missing. */
export function pickedFiles(files: readonly File[]): Chosen[] {
  const chosen = new Map<string, File | null>();
  for (const file of files) {
    const names = (file.webkitRelativePath || file.name).split('/');
    for (let depth = 1; depth < names.length; depth++) chosen.set(names.slice(0, depth).join('/'), null);
    chosen.set(names.join('/'), file);
  }
  return [...chosen].map(([path, file]) => ({ path, file }));
}

export function pickFolder(onPicked: (chosen: Chosen[]) => void): void {
  const input = Object.assign(document.createElement('input'), { type: 'file', webkitdirectory: true });
  input.onchange = () => onPicked(pickedFiles([...(input.files ?? [])]));
  input.click();
}

/** Call it during the drop event: the browser empties `transfer` afterwards. */
export async function droppedFiles(transfer: DataTransfer): Promise<Chosen[]> {
  const items = [...transfer.items].map((item) => ({
    entry: item.webkitGetAsEntry(),
    file: item.getAsFile(),
  }));
  const chosen: Chosen[] = [];
  for (const { entry, file } of items) {
    if (entry) await addEntry(entry, entry.name, chosen);
    else if (file) chosen.push({ path: file.name, file });
  }
  return chosen;
}

async function addEntry(entry: FileSystemEntry, path: string, chosen: Chosen[]): Promise<void> {
  if (!entry.isDirectory) {
    const file = await new Promise<File>((resolve, reject) =>
      (entry as FileSystemFileEntry).file(resolve, reject),
    );
    chosen.push({ path, file });
    return;
  }
  chosen.push({ path, file: null });
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  // Each call gives only a part of the listing.
  for (;;) {
    const part = await new Promise<FileSystemEntry[]>((resolve, reject) =>
      reader.readEntries(resolve, reject),
    );
    if (part.length === 0) return;
    for (const inner of part) await addEntry(inner, `${path}/${inner.name}`, chosen);
  }
}
