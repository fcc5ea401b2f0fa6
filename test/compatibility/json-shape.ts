// The shape of a JSON value: the name of its type, or an object with the shapes of its fields. The items of a list are
// its field `[]`, or `[x]` for those whose `action`, `kind`, `key` or `type` is x, with the fields that all of them have.

export function shapeOf(value) {
  if (value === null) return 'any';
  if (typeof value !== 'object') return typeof value;
  if (!Array.isArray(value)) {
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, shapeOf(field)]));
  }
  const groups = Map.groupBy(
    value,
    (item) => `[${item?.action ?? item?.kind ?? item?.key ?? item?.type ?? ''}]`,
  );
  return {
    '[]': 'any',
    ...Object.fromEntries(groups.entries().map(([name, items]) => [name, items.map(shapeOf).reduce(shared)])),
  };
}

function shared(a, b) {
  if (a === 'any' || b === 'any') return a === 'any' ? b : a;
  if (typeof a === 'string' || typeof b === 'string') return a === b ? a : 'any';
  const names = Object.keys(a).filter((name) => name in b);
  return Object.fromEntries(names.map((name) => [name, shared(a[name], b[name])]));
}

/** What a reader of the released shape would miss in the current one. */
export function breaksOf(released, current, path = '') {
  if (current === undefined) return /\[[^\]]+\]$/.test(path) ? [] : [`${path} is gone`];
  if (released === 'any' || current === 'any' || released === current) return [];
  if (typeof released === 'string' || typeof current === 'string') return [`${path} has another type`];
  return Object.keys(released).flatMap((name) => breaksOf(released[name], current[name], `${path}.${name}`));
}
