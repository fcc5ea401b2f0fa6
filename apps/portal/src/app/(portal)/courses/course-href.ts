export const courseHref = ({ tenant, name }: { tenant: string; name: string }): string =>
  `/courses/${tenant}~${name}`;
