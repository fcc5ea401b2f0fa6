// Time zones, as TZ names them: `Europe/Madrid`, or by the rules of POSIX, `ART3` and `CET-1CEST,M3.5.0,M10.5.0/3`.
import { close, open, READ } from "./files";
import { Input } from "./input";
import { Regex } from "./regex";

export const DAY: i64 = 86400;
const MEAN_YEAR: i64 = 31556952;

/** Days since 1970 of a day of the Gregorian calendar (Hinnant's days_from_civil). */
export function dayNumber(year: i64, month: i64, day: i64): i64 {
  const y = month <= 2 ? year - 1 : year;
  const era = (y >= 0 ? y : y - 399) / 400;
  const ofEra = y - era * 400;
  const ofYear = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;
  return era * 146097 + ofEra * 365 + ofEra / 4 - ofEra / 100 + ofYear - 719468;
}

/** Seconds of `[+-]H[:M[:S]]`. */
export function clockSeconds(text: string): i64 {
  const parts = text.split(":");
  let seconds: i64 = 0;
  for (let i = 0; i < 3; i++) seconds = seconds * 60 + (i < parts.length ? abs(I64.parseInt(parts[i], 10)) : 0);
  return text.startsWith("-") ? -seconds : seconds;
}

/** From `start` on, in seconds since 1970, clocks are `offset` seconds ahead of UTC. */
export class Period {
  constructor(readonly start: i64, readonly offset: i64, readonly name: string) {}
}

/** Local seconds since 1970 of `MONTH.WEEK.WEEKDAY[/TIME]` in a year; week 5 is the last. */
function ruleTime(rule: string, year: i64): i64 {
  const halves = rule.split("/");
  const parts = halves[0].split(".").map<i64>((part) => I64.parseInt(part, 10));
  const first = dayNumber(year, parts[0], 1);
  let day = first + (((parts[2] - first - 4) % 7) + 7) % 7 + 7 * (parts[1] - 1);
  if (day >= dayNumber(year, parts[0] + 1, 1)) day -= 7;
  return day * DAY + clockSeconds(halves.length > 1 ? halves[1] : "2");
}

export class Zone {
  /** Of standard time. For a zone of the database, see `at`. */
  name: string = "UTC";
  /** Seconds east of Greenwich. */
  offset: i64 = 0;
  /** False when the text names no zone: then this is UTC. */
  isKnown: bool = true;
  private periods: Period[] = [];
  private summer: Period | null = null;
  private summerStart: string = "";
  private summerEnd: string = "";

  constructor(text: string | null) {
    if (text !== null && text != "" && text != "UTC") {
      this.isKnown = this.readRules(text) || this.readPeriods(text.startsWith(":") ? text.substring(1) : text);
    }
  }

  /** What holds at so many seconds since 1970. */
  at(seconds: i64): Period {
    for (let i = this.periods.length - 1; i >= 0; i--) if (i == 0 || this.periods[i].start <= seconds) return this.periods[i];
    const summer = this.summer;
    if (summer !== null) {
      const year = (seconds + 1970 * MEAN_YEAR) / MEAN_YEAR;
      const start = ruleTime(this.summerStart, year) - this.offset;
      const end = ruleTime(this.summerEnd, year) - summer.offset;
      if (start < end ? seconds >= start && seconds < end : seconds >= start || seconds < end) return summer;
    }
    return new Period(0, this.offset, this.name);
  }

  private readRules(text: string): bool {
    const name = "([A-Za-z]+|<[^>]+>)";
    const offset = "([-+]?[0-9][0-9:]*)";
    const rule = ",M([0-9]+[.][1-5][.][0-6](/[-0-9:]+)?)";
    const form = new Regex("^" + name + offset + "(" + name + offset + "?" + rule + rule + ")?$", true);
    if (!form.matches(text)) return false;
    this.name = unbracketed(form.textOf(text, 1));
    this.offset = -clockSeconds(form.textOf(text, 2));
    if (form.textOf(text, 3) == "") return true;
    const told = form.textOf(text, 5);
    this.summer = new Period(0, told == "" ? this.offset + 3600 : -clockSeconds(told), unbracketed(form.textOf(text, 4)));
    this.summerStart = form.textOf(text, 6);
    this.summerEnd = form.textOf(text, 8);
    return true;
  }

  private readPeriods(name: string): bool {
    const fd = open("/proc/zone:" + name.replaceAll("/", ":"), READ);
    if (fd < 0) return false;
    const input = new Input(fd);
    for (let line = input.line(); line !== null; line = input.line()) {
      const words = line.split(" ");
      this.periods.push(new Period(I64.parseInt(words[0]), I64.parseInt(words[1]), words[2]));
    }
    close(fd);
    return this.periods.length > 0 && !input.hasFailed;
  }
}

function unbracketed(name: string): string {
  return name.startsWith("<") ? name.slice(1, -1) : name;
}
