'use client';
import { useEffect, useMemo, useRef } from 'react';
import { styledOutput } from '@/parts/styled-output';

/** A program's output as a terminal would show it. With `isFollowing`, its end stays in view. */
export function OutputText({
  text,
  label,
  placeholder,
  isFollowing,
  minHeight,
}: {
  text: string;
  label: string;
  /** Shown while there is no text. */
  placeholder: string;
  isFollowing: boolean;
  minHeight?: number;
}) {
  const spans = useMemo(() => styledOutput(text), [text]);
  const box = useRef<HTMLPreElement>(null);

  // biome-ignore lint/correctness/useExhaustiveDependencies: new text is what moves the view
  useEffect(() => {
    if (isFollowing && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [text, isFollowing]);

  return (
    <pre
      className="output"
      style={{ minHeight }}
      ref={box}
      // biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard
      tabIndex={0}
      role="log"
      aria-label={label}
      data-testid="output"
    >
      {text === '' && placeholder}
      {spans.map(({ text: part, style }, index) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: spans of text have no identity or state
        <span key={index} style={style}>
          {part}
        </span>
      ))}
    </pre>
  );
}
