import {
  Anchor,
  type AnchorProps,
  Button,
  type ButtonProps,
  createPolymorphicComponent,
  type ElementProps,
} from '@mantine/core';
import type { TablerIcon } from '@tabler/icons-react';
import { useTranslations } from 'next-intl';
import type { ReactNode } from 'react';
import { SmallButton } from './small';

interface ActionButtonProps extends ButtonProps {
  icon: TablerIcon;
  iconSize?: number;
}

/** A button with an icon before its label. */
export const ActionButton = createPolymorphicComponent<'button', ActionButtonProps>(
  ({ icon: Icon, iconSize = 16, ...button }: ActionButtonProps) => (
    <Button leftSection={<Icon size={iconSize} aria-hidden />} {...button} />
  ),
);

/** A button that looks like a link. */
export function TextButton(props: AnchorProps & ElementProps<'button', keyof AnchorProps>): ReactNode {
  return <Anchor component="button" type="button" {...props} />;
}

/** Removes or ends the item of a row. `label` names that item for screen readers. */
export function DangerButton(props: { label: string; onClick: () => void; children: string }): ReactNode {
  const { label, ...button } = props;
  return <Button size="compact-xs" variant="subtle" color="red" aria-label={label} {...button} />;
}

/** Opens the form for `name`. */
export function EditButton({ name, onClick }: { name: string; onClick: () => void }): ReactNode {
  const t = useTranslations('confirm');
  return (
    <SmallButton aria-label={t('editThis', { name })} onClick={onClick}>
      {t('edit')}
    </SmallButton>
  );
}
