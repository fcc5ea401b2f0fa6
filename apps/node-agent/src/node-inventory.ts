import {
  CONTAINERIZED_TRAIT,
  type Localizable,
  type NodeInventory,
  type NodeNote,
  noteInEnglish,
} from '@drvs/contracts';
import { listedCpu } from '@drvs/dvos/host';
import { findGpus, withGpus } from './inventory/cdi.js';
import { discoverHost } from './inventory/discover.js';
import { hostLibraries } from './inventory/libraries.js';
import type { AgentParts } from './parts.js';
import { AGENT_VERSION } from './version.js';

/** What the host has now, and what the agent can run and enforce there. */
export function nodeInventory(parts: AgentParts): NodeInventory {
  const { config, data, offered, cgroups, privileges, pool, drivers, networkKey } = parts;
  const { notes: hostNotes, diskFreeGiB: _free, ...facts } = discoverHost(data.path, config.devices);
  const { tree } = cgroups;
  const version = (controller: 'cpu' | 'memory') => {
    const found = tree.versionOf(controller);
    return found === null ? null : (`cgroup-v${found}` as const);
  };
  const kinds = drivers.fingerprint(facts.traits);
  const cdi = findGpus(config.cdiFolders);
  const aboutNode = (...lists: Localizable[][]): NodeNote[] => lists.flat().map((text) => ({ text }));
  const notes = [
    ...aboutNode(cgroups.notes, privileges.notes),
    ...kinds.notes,
    ...aboutNode(cdi.notes, networkKey.notes, hostNotes),
  ];
  return {
    ...facts,
    devices: withGpus(facts.devices, cdi.gpus),
    traits: [...kinds.traits, ...pool.traits, ...(config.isContainerized ? [CONTAINERIZED_TRAIT] : [])],
    cpu: { ...listedCpu(), ...kinds.cpu },
    libraries: hostLibraries(),
    offered,
    poolGiB: config.poolGiB ?? pool.sizeGiB,
    wireGuardKey: networkKey.publicKey,
    enforcement: {
      cpu: version('cpu') ?? 'fuel-only',
      memory: version('memory') ?? 'kernel-only',
      namespaces: privileges.namespaces,
      user: privileges.hasOwnUsers ? 'own-uid' : 'shared-uid',
      notes: notes.map(noteInEnglish),
    },
    notes,
    agentVersion: AGENT_VERSION,
  };
}
