// printf: text by a format.
import { Command, failWith, Given, missingOperand, misused } from "dvos/command";
import { out } from "dvos/output";
import { isDigit } from "dvos/text";
import { hasStop, unescape, Unescaper } from "./escapes";
import { Formatter, isRealLetter, isWholeLetter, realText, wholeText } from "./formats";
import { isNumber, leadingReal, parseInteger } from "./numbers";

let code = 0;

/** Also octal, hexadecimal, and 'x for a character's number. */
function whole(text: string): i64 {
  if (text == "") return 0;
  if (text.charAt(0) == "'" || text.charAt(0) == "\"") return text.length > 1 ? text.codePointAt(1) : 0;
  const value = parseInteger(text.trimStart());
  if (value == i64.MIN_VALUE) {
    code = failWith("'" + text + "': expected a numeric value");
    return 0;
  }
  return value;
}

function real(text: string): f64 {
  if (text == "") return 0;
  const value = leadingReal(text);
  if (isNumber(text) || abs(value) == Infinity || parseInteger(text) != i64.MIN_VALUE) return value;
  code = failWith("'" + text + "': expected a numeric value");
  return 0;
}

/** The words of a command as values; when there are no more, empty ones. */
class WordFormatter extends Formatter {
  taken: i32 = 0;

  constructor(format: string, private words: string[]) {
    super(format, "csbq");
  }

  private word(): string {
    return this.taken < this.words.length ? this.words[this.taken++] : "";
  }

  protected literal(text: string): string {
    const reader = new Unescaper(text);
    let plain = "";
    while (reader.next()) plain += String.fromCharCode(reader.unit);
    this.isStopped = reader.isStopped;
    return plain;
  }

  protected count(): i32 {
    return <i32>whole(this.word());
  }

  protected converted(letter: string, flags: string, precision: i32): string {
    const word = this.word();
    if (isWholeLetter(letter)) return wholeText(whole(word), letter, flags, precision);
    if (isRealLetter(letter)) return realText(real(word), letter, flags, precision);
    if (letter == "c") return word.charAt(0);
    const text = letter == "q" ? quote(word) : letter == "b" ? unescape(word) : word;
    if (letter == "b" && hasStop(word)) this.isStopped = true;
    return precision >= 0 ? text.substring(0, precision) : text;
  }
}

/** As the shell reads it back. */
export function quote(word: string): string {
  let isPlain = word != "";
  for (let i = 0; i < word.length; i++) {
    const unit = word.charCodeAt(i);
    if (!isDigit(unit) && !((unit | 32) >= 97 && (unit | 32) <= 122) && unit < 128 && !"_-./:=@%+,".includes(word.charAt(i))) isPlain = false;
  }
  return isPlain ? word : "'" + word.replaceAll("'", "'\\''") + "'";
}

export const printf = new Command("printf", "FORMAT [ARGUMENT...]", "prints arguments by a format", "", (given: Given): i32 => {
  code = 0;
  if (given.operands.length > 0 && given.operands[0] == "--") given.operands.shift();
  else if (given.operands.length > 1 && given.operands[0] == "-v") return misused("there is no option -v; use NAME=$(printf ...)");
  if (given.operands.length == 0) return missingOperand();
  const format = new WordFormatter(given.operands[0], given.operands.slice(1));
  const count = given.operands.length - 1;
  for (;;) {
    const before = format.taken;
    out.put(format.round());
    if (format.error != "") return failWith(format.error);
    if (format.taken >= count || format.taken == before || format.isStopped) return code;
  }
  return code;
}, `
The format is used again until no argument is left. %s text, %d %i %u %o %x %X whole numbers, %f %e %g others,
%c a character, %b text with escapes, %q text as the shell reads it, %% a percent sign.
`).raw();
