/** Reads the description of a machine in the Open Virtualization Format. The parser expands no entities, and opens nothing. */

import { type GuestHardware, msg } from '@drvs/contracts';
import { Parser } from 'saxen';
import { namesOtherFiles, refused } from './formats.js';

/** A file, relative to the description, or a blank disk. `fileBytes` is the length of all the file's chunks. */
export type OvfDisk = { href: string; fileBytes?: number } | { blankBytes: number };

export interface OvfMachine {
  disks: OvfDisk[];
  hardware: Partial<GuestHardware>;
}

const MAX_BLANK_BYTES = 2 ** 44;
const UNITS: Partial<Record<string, number>> = { kilobytes: 2 ** 10, megabytes: 2 ** 20, gigabytes: 2 ** 30 };

interface Element {
  name: string;
  attributes: Partial<Record<string, string>>;
  text: string;
}

const localName = (name: string): string => name.slice(name.indexOf(':') + 1);

function elementsOf(xml: string): Element[] {
  const elements: Element[] = [];
  try {
    new Parser()
      .on('openTag', (name, read, decode) => {
        const attributes = Object.entries(read()).map(([key, value]) => [localName(key), decode(value)]);
        elements.push({ name: localName(name), attributes: Object.fromEntries(attributes), text: '' });
      })
      .on('text', (text) => {
        if (elements.length > 0) elements.at(-1)!.text += text.trim();
      })
      .parse(xml);
  } catch {
    throw refused(msg`its OVF file is not valid XML`, msg`Export or download it again.`);
  }
  return elements;
}

/** The capacity may be a property, and its unit is written as `byte * 2^30`. */
function blankBytesOf(
  { diskId = '', capacity = '', capacityAllocationUnits: unit = 'byte' }: Element['attributes'],
  properties: readonly Element[],
): number {
  const key = /^\$\{(.*)\}$/.exec(capacity)?.[1];
  const count = key
    ? properties.find(({ attributes }) => attributes.key === key)?.attributes.value
    : capacity;
  const [isBytes, base = 1, exponent = 1] =
    /^bytes?(?: ?\* ?(\d+)(?: ?\^ ?(\d+))?)?$/i.exec(unit.trim()) ?? [];
  const bytes =
    Number(count) * (isBytes ? Number(base) ** Number(exponent) : (UNITS[unit.toLowerCase()] ?? 0));
  if (bytes > 0 && bytes <= MAX_BLANK_BYTES) return Math.ceil(bytes / 512) * 512;
  throw refused(
    msg`its blank disk ${diskId} has no capacity between 1 byte and 16 TiB`,
    msg`Export or download it again.`,
  );
}

function disksOf(named: (name: string) => Element[]): OvfDisk[] {
  const files = named('File').map(({ attributes }) => attributes);
  if (files.some(({ href = '' }) => /^[\w+.-]+:|^[/\\]|(^|[/\\])\.\.[/\\]/.test(href)))
    throw namesOtherFiles();
  return named('Disk').flatMap(({ attributes }): OvfDisk | [] => {
    if (attributes.parentRef) throw refused(msg`it is only a part of a disk`);
    if (!attributes.fileRef) return { blankBytes: blankBytesOf(attributes, named('Property')) };
    const { href = '', size } = files.find(({ id }) => id === attributes.fileRef) ?? {};
    return /\.iso$/i.test(href) ? [] : { href, fileBytes: Number(size) || undefined };
  });
}

/** @throws DrvsError InvalidInput */
export function readOvf(xml: string): OvfMachine {
  const elements = elementsOf(xml);
  const named = (wanted: string): Element[] => elements.filter(({ name }) => name === wanted);
  const machines = named('VirtualSystem').length;
  if (machines > 1) throw refused(msg`it has ${machines} machines`, msg`Export each machine by itself.`);
  const hardware: OvfMachine['hardware'] = {};
  // VMware's way, and VirtualBox's.
  const firmware =
    named('Config').find(({ attributes }) => attributes.key === 'firmware')?.attributes.value ??
    named('Firmware')[0]?.attributes.type;
  if (firmware) hardware.firmware = /efi/i.test(firmware) ? 'uefi' : 'bios';
  if (named('ResourceSubType').some(({ text }) => /^virtio(-net)?$/i.test(text)))
    hardware.networkCard = 'virtio';
  return { disks: disksOf(named), hardware };
}
