// Signals by name and number.

const NAMES: string[] = [
  "HUP", "INT", "QUIT", "ILL", "TRAP", "ABRT", "BUS", "FPE", "KILL", "USR1", "SEGV", "USR2", "PIPE", "ALRM", "TERM", "STKFLT",
  "CHLD", "CONT", "STOP", "TSTP", "TTIN", "TTOU", "URG", "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO", "PWR", "SYS",
];

/** Of `15`, `TERM` or `SIGTERM`; -1 when there is none. */
export function signalNumber(text: string): i32 {
  const name = text.toUpperCase();
  const at = NAMES.indexOf(name.startsWith("SIG") ? name.substring(3) : name);
  if (at >= 0) return at + 1;
  const number = <i32>I32.parseInt(text);
  return number >= 0 && number <= NAMES.length && number.toString() == text ? number : -1;
}

export function signalName(number: i32): string {
  return number > 0 && number <= NAMES.length ? NAMES[number - 1] : number.toString();
}

export function signalNames(): string[] {
  return NAMES;
}
