/** Reads the description of a machine in the Open Virtualization Format. The parser expands no entities, and opens nothing. */

import { type GuestHardware, msg } from '@drvs/contracts';
import { Parser } from 'saxen';
import { namesOtherFiles, refused } from './formats.js';

export interface OvfMachine {
  /** The file of its disk, relative to the description. */
  disk: string;
  hardware: Partial<GuestHardware>;
}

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

export const notOneDisk = (count: number): Error =>
  refused(
    msg`it has ${count} disks, and a guest has one`,
    msg`Unpack it with tar, and import the disk that boots.`,
  );

/** @throws DrvsError InvalidInput */
export function readOvf(xml: string): OvfMachine {
  const elements = elementsOf(xml);
  const named = (wanted: string): Element[] => elements.filter(({ name }) => name === wanted);
  const files = named('File').map(({ attributes }) => attributes);
  if (files.some(({ href = '' }) => /^[\w+.-]+:|^[/\\]|(^|[/\\])\.\.[/\\]/.test(href)))
    throw namesOtherFiles();
  const disks = named('Disk').flatMap(({ attributes }) => attributes.fileRef ?? []);
  if (disks.length !== 1) throw notOneDisk(disks.length);
  const hardware: OvfMachine['hardware'] = {};
  // VMware's way, and VirtualBox's.
  const firmware =
    named('Config').find(({ attributes }) => attributes.key === 'firmware')?.attributes.value ??
    named('Firmware')[0]?.attributes.type;
  if (firmware) hardware.firmware = /efi/i.test(firmware) ? 'uefi' : 'bios';
  if (named('ResourceSubType').some(({ text }) => /^virtio(-net)?$/i.test(text)))
    hardware.networkCard = 'virtio';
  return { disk: files.find(({ id }) => id === disks[0])?.href ?? '', hardware };
}
