/**
 * Texts that a client can show in another language. As in gettext, the English text is the id of a message, with
 * `{0}`, `{1}`, … in place of its values. A text without values is a plain string, and is its own id.
 */
export type Localizable = string | MessageDescriptor;

export type MessageDescriptor = { id: string; values: Localizable[] };

/** A `Localizable` as a schema has checked it: its values are taken on trust. */
export type SentText = string | { id: string; values: unknown[] };

export type ErrorTexts = { message: Localizable; hint?: Localizable };

/** Reads as English wherever it is converted to a string. */
class Message implements MessageDescriptor {
  constructor(
    readonly id: string,
    readonly values: Localizable[],
  ) {}

  toString(): string {
    return localize(this);
  }
}

/** Tags a template literal, so that its values stay apart from its words. A value may be another message. */
export function msg(literals: TemplateStringsArray, ...values: unknown[]): Localizable {
  return new Message(
    literals.reduce((id, literal, nth) => `${id}{${nth - 1}}${literal}`),
    values.map((value) => (value instanceof Message ? value : String(value))),
  );
}

/** Like `join`, for messages: each item is translated, so none may be users' text. */
export function joinMessages(items: readonly Localizable[], separator: string): Localizable {
  if (items.length < 2) return items[0] ?? '';
  return new Message(items.map((_, nth) => `{${nth}*}`).join(separator), [...items]);
}

/** Replaces a text, such as a path, in the values of a message. */
export function replaceValue(text: Localizable, from: string, to: string): Localizable {
  if (typeof text === 'string') return text.replace(from, () => to);
  return new Message(
    text.id,
    text.values.map((value) => replaceValue(value, from, to)),
  );
}

/** A text that is too long is cut off, and stays in English. */
export const shortened = (text: Localizable, maxLength: number): Localizable =>
  String(text).length > maxLength ? `${String(text).slice(0, maxLength - 1)}…` : text;

/** Restores a message that was sent or stored beside its English text. The English text wins if the two differ. */
export function reviveMessage(english: string, sent: unknown): Localizable {
  if (typeof sent !== 'object' || sent === null) return english;
  const text = revive(sent as SentText);
  return String(text) === english ? text : english;
}

/** Restores a message that was sent or stored by itself, so that it can be a value of another. */
export const revive = (text: SentText): Localizable =>
  typeof text === 'string' ? text : new Message(text.id, text.values as Localizable[]);

/** What is sent beside an English text. A text without values needs nothing, since it is its own id. */
export const descriptorOf = (text: SentText | null | undefined): MessageDescriptor | undefined =>
  typeof text === 'object' && text?.values.length ? (text as MessageDescriptor) : undefined;

/** The fields `name`, in English, and `nameText`, for translation. */
export const textFields = <Name extends string>(name: Name, text: SentText) =>
  ({ [name]: localize(text), [`${name}Text`]: descriptorOf(text) }) as Record<Name, string> &
    Partial<Record<`${Name}Text`, MessageDescriptor>>;

/** As `textFields`, for a list: `names` and `nameTexts`. */
export const textsFields = <Name extends string>(name: Name, texts: readonly SentText[]) =>
  ({
    [`${name}s`]: texts.map((text) => localize(text)),
    [`${name}Texts`]: texts.some(descriptorOf) ? texts : undefined,
  }) as Record<`${Name}s`, string[]> & Partial<Record<`${Name}Texts`, Localizable[]>>;

/** Restores the messages of `textsFields`. */
export const reviveMessages = (english: readonly string[] = [], sent?: readonly SentText[]): Localizable[] =>
  english.map((text, nth) => reviveMessage(text, sent?.[nth]));

/**
 * Looks the text up, and fills in its values. What the catalog lacks stays in English.
 * A value that is a message is translated. A plain one is not, unless the translation says `{0*}`, as for a state's name.
 */
export function localize(text: SentText, catalog?: ReadonlyMap<string, string>): string {
  if (typeof text === 'string') return catalog?.get(text) ?? text;
  return localize(text.id, catalog).replace(/\{(\d+)(\*?)\}/g, (placeholder, nth: string, star: string) => {
    const value = (text.values[Number(nth)] as SentText | undefined) ?? placeholder;
    return typeof value === 'string' && !star ? value : localize(value, catalog);
  });
}
