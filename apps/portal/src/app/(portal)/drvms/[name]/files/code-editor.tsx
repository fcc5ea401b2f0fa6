'use client';

import { HighlightStyle, LanguageDescription, syntaxHighlighting } from '@codemirror/language';
import { languages } from '@codemirror/language-data';
import { EditorState, StateEffect } from '@codemirror/state';
import { tags } from '@lezer/highlight';
import { useComputedColorScheme } from '@mantine/core';
import { basicSetup, EditorView } from 'codemirror';
import { useTranslations } from 'next-intl';
import { useEffect, useEffectEvent, useRef } from 'react';
import classes from './files.module.css';

const colored = (light: string, dark: string): string => `light-dark(${light}, ${dark})`;
const HIGHLIGHTS = HighlightStyle.define([
  { tag: [tags.keyword, tags.tagName, tags.heading], color: colored('#7a1fa2', '#dba5ff') },
  { tag: [tags.string, tags.regexp], color: colored('#14622e', '#8fe0a5') },
  { tag: [tags.number, tags.bool, tags.typeName], color: colored('#0b54a8', '#8ec5ff') },
  { tag: [tags.comment, tags.meta], color: colored('#55616a', '#a9b4bc') },
]);
const PHRASES = [
  'Find',
  'Replace',
  'next',
  'previous',
  'all',
  'match case',
  'by word',
  'replace',
  'replace all',
  'close',
];

/** It keeps its own text from `initial` on. */
export function CodeEditor({
  name,
  initial,
  isEditable,
  onChange,
}: {
  name: string;
  initial: string;
  isEditable: boolean;
  onChange: (text: string) => void;
}) {
  const t = useTranslations('files');
  const isDark = useComputedColorScheme() === 'dark';
  const place = useRef<HTMLDivElement>(null);
  const changed = useEffectEvent(onChange);
  const create = useEffectEvent(() => {
    const extensions = [
      basicSetup,
      syntaxHighlighting(HIGHLIGHTS),
      EditorView.theme({ '&': { height: '100%' } }, { dark: isDark }),
      EditorState.readOnly.of(!isEditable),
      EditorState.phrases.of(Object.fromEntries(PHRASES.map((phrase) => [phrase, t(`editor.${phrase}`)]))),
      EditorView.contentAttributes.of({ 'aria-label': t('contentOf', { name }), tabindex: '0' }),
      EditorView.updateListener.of(({ docChanged, state }) => docChanged && changed(state.doc.toString())),
    ];
    const view = new EditorView({ doc: initial, extensions, parent: place.current! });
    void LanguageDescription.matchFilename(languages, name)
      ?.load()
      .then((language) => view.dispatch({ effects: StateEffect.appendConfig.of(language) }));
    return view;
  });
  useEffect(() => {
    const view = create();
    return () => view.destroy();
  }, []);
  return <div ref={place} className={classes.text} />;
}
