import { Anchor, type AnchorProps } from '@mantine/core';
import Link from '@/parts/link';

/** Names may be used again after a DRVM is gone; its id is unique. */
export const drvmHref = (name: string, id?: string): string =>
  `/drvms/${encodeURIComponent(name)}${id === undefined ? '' : `?id=${id}`}`;
/** The limit of an array, as in `12_[4-9%2]`, is left out. */
export const jobHref = (drvm: { name: string; id: string }, job: string): string =>
  `/drvms/${encodeURIComponent(drvm.name)}/jobs/${encodeURIComponent(job.replace(/%\d+/, ''))}?id=${drvm.id}`;
export const nodeHref = (name: string): string => `/nodes/${encodeURIComponent(name)}`;

export function DrvmLink({ name, id, ...rest }: AnchorProps & { name: string; id?: string }) {
  return (
    <Anchor component={Link} href={drvmHref(name, id)} inherit {...rest}>
      {name}
    </Anchor>
  );
}

export function NodeLink({ name, ...rest }: AnchorProps & { name: string }) {
  return (
    <Anchor component={Link} href={nodeHref(name)} inherit {...rest}>
      {name}
    </Anchor>
  );
}
