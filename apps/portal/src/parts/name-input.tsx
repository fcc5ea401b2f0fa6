import { TextInput, type TextInputProps } from '@mantine/core';
import { useTranslations } from 'next-intl';

interface Props extends Omit<TextInputProps, 'onChange'> {
  onChange?: (name: string) => void;
}

/** The first field of a form that creates something. By default it explains the rule for a DRVM's name. */
export function NameInput({ onChange, ...input }: Props) {
  const t = useTranslations('newDrvm');
  return (
    <TextInput
      name="name"
      label={t('name')}
      description={t('nameHint')}
      onChange={(event) => onChange?.(event.currentTarget.value)}
      required
      data-autofocus
      {...input}
    />
  );
}
