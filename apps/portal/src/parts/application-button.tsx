import { Button } from '@mantine/core';
import { IconCode, IconNotebook } from '@tabler/icons-react';
import { BASE_PATH } from '@/graphql/addresses';

export const APPLICATION_TITLES: Record<string, string> = { jupyterlab: 'JupyterLab', vscode: 'VS Code' };

export const applicationHref = (drvm: string, application: string): string =>
  `${BASE_PATH}/open?${new URLSearchParams({ drvm, application })}`;

export function ApplicationButton({ drvm, application }: { drvm: string; application: string }) {
  const Icon = application === 'vscode' ? IconCode : IconNotebook;
  return (
    <Button
      component="a"
      href={applicationHref(drvm, application)}
      target="_blank"
      rel="noopener"
      leftSection={<Icon size={16} aria-hidden />}
    >
      {APPLICATION_TITLES[application] ?? application}
    </Button>
  );
}
