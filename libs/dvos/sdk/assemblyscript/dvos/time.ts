// Clocks, and the calendar. The zone is UTC, or what TZ says as in `ART3` or `CET-1`: hours west of Greenwich.
import { variable } from "./environment";
import { out } from "./output";
import { isDigit } from "./text";
import { clock_time_get, poll_oneoff } from "./wasi";

export const SECOND: i64 = 1000000000;
const DAY: i64 = 86400;
const scratch: usize = memory.data(8, 8);
const subscription: usize = memory.data(48, 8);
const event: usize = memory.data(32, 8);

function clock(id: i32): i64 {
  clock_time_get(id, 1000, scratch);
  return load<i64>(scratch);
}

/** Nanoseconds since 1970. */
export function now(): i64 {
  return clock(0);
}

/** Nanoseconds of a clock that nobody sets. */
export function elapsed(): i64 {
  return clock(1);
}

export function sleep(nanoseconds: i64): void {
  out.flush();
  memory.fill(subscription, 0, 48);
  store<u32>(subscription, 1, 16);
  store<i64>(subscription, nanoseconds, 24);
  poll_oneoff(subscription, event, 1, scratch);
}

const DAYS: string[] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
const MONTHS: string[] = ["January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December"];

/** Days since 1970 of a day of the Gregorian calendar (Hinnant's days_from_civil). */
export function dayNumber(year: i64, month: i64, day: i64): i64 {
  const y = month <= 2 ? year - 1 : year;
  const era = (y >= 0 ? y : y - 399) / 400;
  const ofEra = y - era * 400;
  const ofYear = (153 * (month + (month > 2 ? -3 : 9)) + 2) / 5 + day - 1;
  return era * 146097 + ofEra * 365 + ofEra / 4 - ofEra / 100 + ofYear - 719468;
}

export class Zone {
  name: string = "UTC";
  /** Seconds east of Greenwich. */
  offset: i64 = 0;

  constructor(text: string | null) {
    if (text !== null) this.read(text);
  }

  private read(text: string): void {
    let at = 0;
    while (at < text.length && !isDigit(text.charCodeAt(at)) && text.charAt(at) != "+" && text.charAt(at) != "-") at++;
    if (at == 0 || at == text.length) return;
    this.name = text.substring(0, at);
    const isEast = text.charAt(at) == "-";
    const parts = text.substring(isEast || text.charAt(at) == "+" ? at + 1 : at).split(":");
    const seconds = I64.parseInt(parts[0]) * 3600 + (parts.length > 1 ? I64.parseInt(parts[1]) * 60 : 0);
    this.offset = isEast ? seconds : -seconds;
  }
}

export function localZone(): Zone {
  return new Zone(variable("TZ"));
}

/** A moment in words of the calendar. */
export class Moment {
  year: i64 = 0;
  month: i32 = 0;
  day: i32 = 0;
  hour: i32 = 0;
  minute: i32 = 0;
  second: i32 = 0;
  weekday: i32 = 0;
  yearDay: i32 = 0;
  nanosecond: i32 = 0;

  constructor(public nanoseconds: i64, public zone: Zone) {
    let seconds = nanoseconds / SECOND;
    let rest = nanoseconds % SECOND;
    if (rest < 0) {
      rest += SECOND;
      seconds--;
    }
    this.nanosecond = <i32>rest;
    seconds += zone.offset;
    let days = seconds / DAY;
    let ofDay = <i32>(seconds % DAY);
    if (ofDay < 0) {
      ofDay += <i32>DAY;
      days--;
    }
    this.hour = ofDay / 3600;
    this.minute = (ofDay / 60) % 60;
    this.second = ofDay % 60;
    this.weekday = <i32>((((days + 4) % 7) + 7) % 7);
    const z = days + 719468;
    const era = (z >= 0 ? z : z - 146096) / 146097;
    const ofEra = z - era * 146097;
    const yearOfEra = (ofEra - ofEra / 1460 + ofEra / 36524 - ofEra / 146096) / 365;
    const ofYear = ofEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100);
    const shifted = (5 * ofYear + 2) / 153;
    this.day = <i32>(ofYear - (153 * shifted + 2) / 5 + 1);
    this.month = <i32>(shifted < 10 ? shifted + 3 : shifted - 9);
    this.year = yearOfEra + era * 400 + (this.month <= 2 ? 1 : 0);
    this.yearDay = <i32>(days - dayNumber(this.year, 1, 1)) + 1;
  }

  /** As strftime does. */
  format(pattern: string): string {
    let text = "";
    for (let i = 0; i < pattern.length; i++) {
      if (pattern.charAt(i) != "%" || i + 1 == pattern.length) {
        text += pattern.charAt(i);
        continue;
      }
      i++;
      const isBare = pattern.charAt(i) == "-" && i + 1 < pattern.length;
      if (isBare) i++;
      const field = this.field(pattern.charAt(i));
      text += isBare ? bare(field) : field;
    }
    return text;
  }

  private field(letter: string): string {
    if (letter == "Y") return this.year.toString();
    if (letter == "C") return two(<i32>(this.year / 100));
    if (letter == "y") return two(<i32>(this.year % 100));
    if (letter == "m") return two(this.month);
    if (letter == "d") return two(this.day);
    if (letter == "e") return this.day.toString().padStart(2);
    if (letter == "H") return two(this.hour);
    if (letter == "k") return this.hour.toString().padStart(2);
    if (letter == "I") return two((this.hour + 11) % 12 + 1);
    if (letter == "l") return ((this.hour + 11) % 12 + 1).toString().padStart(2);
    if (letter == "M") return two(this.minute);
    if (letter == "S") return two(this.second);
    if (letter == "N") return this.nanosecond.toString().padStart(9, "0");
    if (letter == "p") return this.hour < 12 ? "AM" : "PM";
    if (letter == "j") return this.yearDay.toString().padStart(3, "0");
    if (letter == "a") return DAYS[this.weekday].substring(0, 3);
    if (letter == "A") return DAYS[this.weekday];
    if (letter == "b" || letter == "h") return MONTHS[this.month - 1].substring(0, 3);
    if (letter == "B") return MONTHS[this.month - 1];
    if (letter == "u") return (this.weekday == 0 ? 7 : this.weekday).toString();
    if (letter == "w") return this.weekday.toString();
    if (letter == "s") return (this.nanoseconds / SECOND).toString();
    if (letter == "Z") return this.zone.name;
    if (letter == "z") return this.offset();
    if (letter == "F") return this.format("%Y-%m-%d");
    if (letter == "T" || letter == "X") return this.format("%H:%M:%S");
    if (letter == "R") return this.format("%H:%M");
    if (letter == "D" || letter == "x") return this.format("%m/%d/%y");
    if (letter == "r") return this.format("%I:%M:%S %p");
    if (letter == "c") return this.format("%a %b %e %H:%M:%S %Y");
    if (letter == "n") return "\n";
    if (letter == "t") return "\t";
    if (letter == "%") return "%";
    return "%" + letter;
  }

  private offset(): string {
    const minutes = <i32>(abs(this.zone.offset) / 60);
    return (this.zone.offset < 0 ? "-" : "+") + two(minutes / 60) + two(minutes % 60);
  }
}

function two(value: i32): string {
  return value.toString().padStart(2, "0");
}

function bare(field: string): string {
  let at = 0;
  while (at < field.length - 1 && (field.charAt(at) == "0" || field.charAt(at) == " ")) at++;
  return field.substring(at);
}

/** Nanoseconds since 1970 of `2026-03-14`, with `15:09`, `15:09:26`, a `Z` or an offset; `@SECONDS`; or -1. */
export function parseMoment(text: string, zone: Zone): i64 {
  if (text == "now") return now();
  if (text.startsWith("@")) return I64.parseInt(text.substring(1)) * SECOND;
  const halves = text.replace("T", " ").split(" ");
  const date = halves[0].split("-");
  if (date.length != 3 || halves.length > 2) return -1;
  let offset = zone.offset;
  let seconds: i64 = 0;
  if (halves.length == 2) {
    let clockText = halves[1];
    if (clockText.endsWith("Z")) {
      offset = 0;
      clockText = clockText.substring(0, clockText.length - 1);
    }
    const clock = clockText.split(":");
    if (clock.length < 2 || clock.length > 3) return -1;
    seconds = I64.parseInt(clock[0]) * 3600 + I64.parseInt(clock[1]) * 60 + (clock.length == 3 ? I64.parseInt(clock[2]) : 0);
  }
  const month = I64.parseInt(date[1]);
  const day = I64.parseInt(date[2]);
  if (month < 1 || month > 12 || day < 1 || day > 31) return -1;
  return (dayNumber(I64.parseInt(date[0]), month, day) * DAY + seconds - offset) * SECOND;
}
