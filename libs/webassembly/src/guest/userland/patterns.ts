// Patterns of the shell: * ? [abc] [!a-z] and a backslash before what stands for itself.

import { UnitSet } from "dvos/regex-parser";

/** The end of the bracket expression at `at`, behind its `]`; or -1 when it has none. */
function bracketEnd(pattern: string, at: i32): i32 {
  let end = at + 1;
  if (end < pattern.length && (pattern.charAt(end) == "!" || pattern.charAt(end) == "^")) end++;
  if (end < pattern.length && pattern.charAt(end) == "]") end++;
  while (end < pattern.length && pattern.charAt(end) != "]") {
    const isClass = pattern.charAt(end) == "[" && pattern.charAt(end + 1) == ":";
    const close = isClass ? pattern.indexOf(":]", end + 2) : -1;
    end = close >= 0 ? close + 2 : pattern.charAt(end) == "\\" ? end + 2 : end + 1;
  }
  return end < pattern.length ? end + 1 : -1;
}

/** Whether it may match more than one text. The command `[` does not. */
export function isPattern(text: string): bool {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit == 92) i++;
    else if (unit == 42 || unit == 63 || (unit == 91 && bracketEnd(text, i) > 0)) return true;
  }
  return false;
}

function isInClass(unit: i32, name: string): bool {
  const set = new UnitSet();
  return set.addClass(name) && set.matches(unit, false);
}

function isInBrackets(unit: i32, pattern: string, at: i32, end: i32): bool {
  let i = at + 1;
  const isNegated = pattern.charAt(i) == "!" || pattern.charAt(i) == "^";
  if (isNegated) i++;
  let isIn = false;
  while (i < end - 1) {
    if (pattern.charAt(i) == "[" && pattern.charAt(i + 1) == ":") {
      const close = pattern.indexOf(":]", i + 2);
      if (close > 0) {
        if (isInClass(unit, pattern.substring(i + 2, close))) isIn = true;
        i = close + 2;
        continue;
      }
    }
    if (pattern.charAt(i) == "\\" && i + 2 < end) i++;
    const first = pattern.charCodeAt(i);
    let last = first;
    if (i + 2 < end - 1 && pattern.charAt(i + 1) == "-") {
      last = pattern.charCodeAt(i + 2);
      i += 2;
    }
    if (unit >= first && unit <= last) isIn = true;
    i++;
  }
  return isIn != isNegated;
}

/** Whether all of the text matches; the time is bounded by the product of both lengths. */
export function matchesPattern(text: string, pattern: string): bool {
  let at = 0;
  let p = 0;
  // Where to go on when what follows the last star does not match.
  let star = -1;
  let starAt = 0;
  while (at < text.length || p < pattern.length) {
    if (p < pattern.length) {
      const letter = pattern.charAt(p);
      if (letter == "*") {
        star = ++p;
        starAt = at;
        continue;
      }
      if (at < text.length) {
        const unit = text.charCodeAt(at);
        const end = letter == "[" ? bracketEnd(pattern, p) : -1;
        const isEscaped = letter == "\\" && p + 1 < pattern.length;
        const isSame = end > 0
          ? isInBrackets(unit, pattern, p, end)
          : letter == "?" || unit == pattern.charCodeAt(isEscaped ? p + 1 : p);
        if (isSame) {
          at++;
          p = end > 0 ? end : isEscaped ? p + 2 : p + 1;
          continue;
        }
      }
    }
    if (star < 0 || starAt >= text.length) return false;
    p = star;
    at = ++starAt;
  }
  return true;
}
