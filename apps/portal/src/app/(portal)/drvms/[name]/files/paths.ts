/** `/home` and `a b` make `/home/a b`. */
export const within = (folder: string, name: string): string =>
  folder === '/' ? `/${name}` : `${folder}/${name}`;

export const nameOf = (path: string): string => path.slice(path.lastIndexOf('/') + 1);

export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/')) || '/';

/** The folders on the way to a path, the first below the root first, with their own paths. */
export function stepsTo(path: string): { name: string; path: string }[] {
  const names = path.split('/').filter(Boolean);
  return names.map((name, index) => ({ name, path: `/${names.slice(0, index + 1).join('/')}` }));
}

/** Why a name cannot be that of a file, as a key of the messages; null: it can. */
export function faultOf(name: string): 'nameEmpty' | 'nameSlash' | null {
  if (name.trim() === '' || name === '.' || name === '..') return 'nameEmpty';
  return name.includes('/') || name.includes('\0') ? 'nameSlash' : null;
}
