// The released versions, oldest first. The code must open the data of each, and keep the interfaces of the last.
export const RELEASES = [
  { version: '0.1.0', commit: 'de21ccb' },
  { version: '0.2.0', commit: '18d6990b' },
  { version: '0.3.0', commit: '7f7ea1db' },
  { version: '0.4.0', commit: '0e55981f' },
  { version: '0.5.0', commit: '7a65b623' },
];
