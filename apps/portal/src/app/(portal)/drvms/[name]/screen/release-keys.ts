/** Not the right Alt key: Windows reports AltGr as the left Ctrl key and that one. */
const CHORD = ['ControlLeft', 'AltLeft'];

/**
 * Recognizes the keys that take the keyboard back from a guest: the right Ctrl key, which many laptops lack, or the left Ctrl and
 * Alt keys pressed and released without any other.
 */
export class ReleaseKeys {
  readonly #held = new Set<string>();
  /** The keys that were pressed since none was held. */
  readonly #pressed = new Set<string>();

  down(code: string): void {
    if (this.#held.size === 0) this.#pressed.clear();
    this.#pressed.add(code);
    // Only these two are counted as held, since macOS reports no release of a key that was typed with Command.
    if (CHORD.includes(code)) this.#held.add(code);
  }

  /** @returns whether the keyboard is released now */
  up(code: string): boolean {
    if (code === 'ControlRight') return true;
    const isLast = this.#held.delete(code) && this.#held.size === 0;
    return isLast && this.#pressed.size === CHORD.length && CHORD.every((key) => this.#pressed.has(key));
  }

  /** The releases of held keys go elsewhere once the focus has left. */
  reset(): void {
    this.#held.clear();
  }
}
