export const MAX_NAME_BYTES = 255;

/** The first `length` bytes as a name; null when they are none. */
export function nameOf(bytes: Uint8Array, length = bytes.length): string | null {
  const fits = length > 0 && length <= Math.min(MAX_NAME_BYTES, bytes.length);
  return fits ? textOf(bytes.subarray(0, length)) : null;
}

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Null if the bytes are not valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  try {
    const text = decoder.decode(bytes);
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}
