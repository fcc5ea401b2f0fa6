import { capabilitiesOf, DvosKind, DvosKindView } from '@drvs/contracts';

export const DVOS_KINDS: DvosKindView[] = DvosKind.options.map((name) => {
  const { programFormat, migration, ...others } = capabilitiesOf(name);
  return DvosKindView.parse({
    ...others,
    name,
    programFormat: programFormat.extension,
    migration: migration !== null,
  });
});
