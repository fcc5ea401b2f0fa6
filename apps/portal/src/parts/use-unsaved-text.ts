import { type DOMAttributes, type SyntheticEvent, useEffect, useEffectEvent, useState } from 'react';
import { HISTORY_MOVE } from './history-move';
import { useLeaveWarning } from './use-leave-warning';

type Field = HTMLInputElement | HTMLTextAreaElement;

const TEXT_FIELD = 'textarea, input:not([type=checkbox], [type=radio], [type=search], [type=range])';

/**
 * Tracks the text fields inside the element that gets `fieldEvents`. A field is unsaved from an edit until it has its
 * first value again, its form is reset, or it leaves the page. Meanwhile Back calls `onBack` in place of navigating.
 * @param isUnsaved replaces the tracking, for an editor that is not a field
 */
export function useUnsavedText(
  onBack: () => void,
  isUnsaved?: boolean,
): { hasUnsaved: () => boolean; fieldEvents: DOMAttributes<HTMLElement> } {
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
  useLeaveWarning(hasUnsaved);
  useBackGuard(hasUnsaved, onBack);
  return { hasUnsaved, fieldEvents: { onFocus: track, onInput: track, onReset: forget } };
}

/** A move in the history cannot be cancelled, so it is hidden from the router, and this page's entry is pushed again. */
function useBackGuard(isGuarded: () => boolean, onBack: () => void): void {
  const intercept = useEffectEvent((event: Event, state: unknown, address: string) => {
    if (!isGuarded()) return;
    event.preventDefault();
    history.pushState(state, '', address);
    onBack();
  });
  // After every render, since the address may change while the dialog is open.
  useEffect(() => {
    const [state, address] = [history.state, location.href];
    const listener = (event: Event) => intercept(event, state, address);
    addEventListener(HISTORY_MOVE, listener);
    return () => removeEventListener(HISTORY_MOVE, listener);
  });
}
