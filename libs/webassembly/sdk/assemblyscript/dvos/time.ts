// Clocks, and the calendar. The zone is UTC, or what TZ says (zones.ts).
import { variable } from "./environment";
import { out } from "./output";
import { Regex } from "./regex";
import { isDigit, parseWhole } from "./text";
import { clock_time_get, poll_oneoff } from "./wasi";
import { clockSeconds, DAY, dayNumber, Zone } from "./zones";

export { dayNumber, Zone };

export const SECOND: i64 = 1000000000;
/** Nanoseconds in 64 bits reach from 1678 to 2262. */
const MAX_SECONDS: i64 = i64.MAX_VALUE / SECOND - 1;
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
  private epochSeconds: i64 = 0;

  constructor(public nanoseconds: i64, public zone: Zone) {
    let seconds = nanoseconds / SECOND;
    let rest = nanoseconds % SECOND;
    if (rest < 0) {
      rest += SECOND;
      seconds--;
    }
    this.nanosecond = <i32>rest;
    this.epochSeconds = seconds;
    seconds += zone.at(seconds).offset;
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
      const start = i++;
      let flags = "";
      while (i + 1 < pattern.length && "-_0^#+".includes(pattern.charAt(i))) flags += pattern.charAt(i++);
      let width = 0;
      while (isDigit(pattern.charCodeAt(i))) width = width * 10 + pattern.charCodeAt(i++) - 48;
      if (pattern.charAt(i) == "E" || pattern.charAt(i) == "O") i++;
      let letter = pattern.charAt(i);
      while (letter.endsWith(":") && i + 1 < pattern.length) letter += pattern.charAt(++i);
      const field = this.field(letter);
      if (field == "") text += pattern.substring(start, i + 1);
      else if (letter == "N") text += width == 0 ? field : field.padEnd(width, "0").substring(0, width);
      else text += styled(field, flags, width, "ekl".includes(letter) || !isDigit(field.charCodeAt(0)));
    }
    return text;
  }

  /** Of the same week, which belongs to that day's year (ISO 8601). */
  private thursday(): Moment {
    return new Moment((dayNumber(this.year, this.month, this.day) + 3 - (this.weekday + 6) % 7) * DAY * SECOND, new Zone(null));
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
    if (letter == "s") return this.epochSeconds.toString();
    if (letter == "Z") return this.zone.at(this.epochSeconds).name;
    if (letter.endsWith("z")) return this.offset(letter.length - 1);
    if (letter == "P") return this.hour < 12 ? "am" : "pm";
    if (letter == "q") return ((this.month + 2) / 3).toString();
    if (letter == "U") return two((this.yearDay + 6 - this.weekday) / 7);
    if (letter == "W") return two((this.yearDay + 6 - (this.weekday + 6) % 7) / 7);
    if (letter == "V") return two((this.thursday().yearDay + 6) / 7);
    if (letter == "G" || letter == "g") return this.thursday().field(letter == "G" ? "Y" : "y");
    if (letter == "F") return this.format("%Y-%m-%d");
    if (letter == "T" || letter == "X") return this.format("%H:%M:%S");
    if (letter == "R") return this.format("%H:%M");
    if (letter == "D" || letter == "x") return this.format("%m/%d/%y");
    if (letter == "r") return this.format("%I:%M:%S %p");
    if (letter == "c") return this.format("%a %b %e %H:%M:%S %Y");
    if (letter == "n") return "\n";
    if (letter == "t") return "\t";
    if (letter == "%") return "%";
    return "";
  }

  private offset(colons: i32): string {
    const offset = <i32>this.zone.at(this.epochSeconds).offset;
    const seconds = abs(offset);
    const hours = (offset < 0 ? "-" : "+") + two(seconds / 3600);
    if (colons == 3 && seconds % 3600 == 0) return hours;
    return hours + (colons > 0 ? ":" : "") + two(seconds / 60 % 60) + (colons == 2 ? ":" + two(seconds % 60) : "");
  }
}

function styled(field: string, flags: string, width: i32, padsWithBlanks: bool): string {
  if (flags.includes("#")) field = field == field.toUpperCase() ? field.toLowerCase() : field.toUpperCase();
  if (flags.includes("^")) field = field.toUpperCase();
  if (flags.includes("-")) return bare(field);
  const padding = flags.includes("_") || (padsWithBlanks && !flags.includes("0")) ? " " : "0";
  return bare(field).padStart(width > 0 ? width : field.length, padding);
}

function two(value: i32): string {
  return value.toString().padStart(2, "0");
}

function bare(field: string): string {
  let at = 0;
  while (at < field.length - 1 && (field.charAt(at) == "0" || field.charAt(at) == " ")) at++;
  return field.substring(at);
}

/** Nanoseconds of `.25`; 0 of "". */
function fractionOf(text: string): i64 {
  return parseWhole(text.substring(1, 10).padEnd(9, "0"));
}

/** Nanoseconds since 1970 of `2026-03-14`, with `15:09`, `15:09:26.5`, a `Z` or an offset; `@SECONDS`; or -1. */
export function parseMoment(text: string, zone: Zone): i64 {
  if (text == "now") return now();
  const epoch = new Regex("^@([-+]?[0-9]{1,18})([.][0-9]+)?$", true);
  if (epoch.matches(text)) {
    const whole = parseWhole(epoch.textOf(text, 1));
    return abs(whole) > MAX_SECONDS ? -1 : whole * SECOND + (text.startsWith("@-") ? -1 : 1) * fractionOf(epoch.textOf(text, 2));
  }
  const clock = "[T ](([01]?[0-9]|2[0-3]):[0-5]?[0-9](:[0-5]?[0-9])?)([.,][0-9]+)?";
  const form = new Regex("^([0-9]{4})-([0-9]{1,2})-([0-9]{1,2})(" + clock + " ?(Z|UTC|GMT|([-+][0-2][0-9]):?([0-5][0-9])?)?)?$", true);
  if (!form.matches(text)) return -1;
  const year = parseWhole(form.textOf(text, 1));
  const month = parseWhole(form.textOf(text, 2));
  const day = dayNumber(year, month, parseWhole(form.textOf(text, 3)));
  if (month < 1 || month > 12 || day < dayNumber(year, month, 1) || day >= dayNumber(year, month + 1, 1)) return -1;
  const local = day * DAY + clockSeconds(form.textOf(text, 5));
  let offset = clockSeconds(form.textOf(text, 10) + ":" + form.textOf(text, 11));
  if (form.textOf(text, 9) == "") {
    offset = zone.at(local - zone.at(local).offset).offset;
    // The hour that clocks skip in spring.
    if (zone.at(local - offset).offset != offset) return -1;
  }
  return abs(local - offset) > MAX_SECONDS ? -1 : (local - offset) * SECOND + fractionOf(form.textOf(text, 8));
}
