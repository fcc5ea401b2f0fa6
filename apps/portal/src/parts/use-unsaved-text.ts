import { useWindowEvent } from '@mantine/hooks';
import { type DOMAttributes, type SyntheticEvent, useEffect, useEffectEvent, useState } from 'react';
import { HISTORY_MOVE } from './history-move';
import { LEAVE } from './leave';

type Field = HTMLInputElement | HTMLTextAreaElement;

const TEXT_FIELD = 'textarea, input:not([type=checkbox], [type=radio], [type=search], [type=range])';

/**
 * Tracks the text fields inside the element that gets `fieldEvents`. A field is unsaved from an edit until it has its
 * first value again, its form is reset, or it leaves the page. Meanwhile `onLeave` is called in place of a navigation.
 * @param onLeave gets the navigation, except for Back
 * @param isUnsaved replaces the tracking, for an editor that is not a field
 */
export function useUnsavedText(
  onLeave: (go?: () => void) => void,
  isUnsaved?: boolean,
): { hasUnsaved: () => boolean; discard: () => void; fieldEvents: DOMAttributes<HTMLElement> } {
  const [fields] = useState(() => new Map<Field, { first: string; isEdited: boolean }>());
  const hasUnsaved = (): boolean =>
    isUnsaved ??
    [...fields].some(
      ([field, { first, isEdited }]) => isEdited && field.isConnected && field.value !== first,
    );
  const track = ({ target, type }: SyntheticEvent): void => {
    const field = target as Field;
    if (!field.matches(TEXT_FIELD)) return;
    const known = fields.get(field);
    // A file that is dropped on a field changes it without the focus.
    if (type === 'input') fields.set(field, { first: known?.first ?? '', isEdited: true });
    else if (!known?.isEdited) fields.set(field, { first: field.value, isEdited: false });
  };
  const forget = ({ target }: SyntheticEvent): void => {
    for (const [field] of fields)
      if (field.form === target) fields.set(field, { first: field.value, isEdited: false });
  };
  useWindowEvent('beforeunload', (event) => hasUnsaved() && event.preventDefault());
  useNavigationGuard(hasUnsaved, onLeave);
  return {
    hasUnsaved,
    discard: () => fields.clear(),
    fieldEvents: { onFocus: track, onInput: track, onReset: forget },
  };
}

/** A move in the history cannot be cancelled, so it is hidden from the router, and this page's entry is pushed again. */
function useNavigationGuard(isGuarded: () => boolean, onLeave: (go?: () => void) => void): void {
  const intercept = useEffectEvent((event: Event, state: unknown, address: string) => {
    if (event.defaultPrevented || !isGuarded()) return;
    event.preventDefault();
    if (event.type === HISTORY_MOVE) history.pushState(state, '', address);
    onLeave((event as CustomEvent<(() => void) | undefined>).detail);
  });
  // After every render, since the address may change while the dialog is open.
  useEffect(() => {
    const [state, address] = [history.state, location.href];
    const listener = (event: Event) => intercept(event, state, address);
    for (const type of [HISTORY_MOVE, LEAVE]) addEventListener(type, listener);
    return () => {
      for (const type of [HISTORY_MOVE, LEAVE]) removeEventListener(type, listener);
    };
  });
}
