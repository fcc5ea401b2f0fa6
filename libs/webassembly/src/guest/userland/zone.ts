// The time zone in which commands print and read times.
import { complain, finish } from "dvos/command";
import { localZone, Zone } from "dvos/time";

let zone: Zone | null = null;

/** Ends the command when TZ names no zone, since every time would be wrong. */
export function requiredZone(): Zone {
  if (zone === null) zone = localZone();
  if (!zone!.isKnown) {
    complain("TZ names no known time zone; use a name such as Europe/Madrid (it is looked up in /proc), or an offset such as ART3");
    finish(2);
  }
  return zone!;
}
