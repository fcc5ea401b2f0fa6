const ADDRESS = /[^\s<>()",;:@]+@[^\s<>()",;:@]+/;
const BRACKETED_ADDRESS = /(?<=<)[^<>]+@[^<>]+(?=>)/;

/**
 * Splits the `from` of the setting `mail.smtp`. The setting accepts loose forms, such as a name after the address, which
 * nodemailer would refuse.
 * @returns null if the text has no address
 */
export function senderOf(from: string): { name: string; address: string } | null {
  const found = BRACKETED_ADDRESS.exec(from) ?? ADDRESS.exec(from);
  if (!found) return null;
  const rest = from.slice(0, found.index) + from.slice(found.index + found[0].length);
  const name = rest.replaceAll(/[<>"\\]/g, '').trim();
  return { name: name.replace(/^\((.*)\)$/, '$1'), address: found[0].trim() };
}
