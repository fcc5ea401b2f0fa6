/** The part of noVNC that is used here; the package has no types. */
declare module '@novnc/novnc' {
  export default class Rfb extends EventTarget {
    constructor(target: HTMLElement, channel: WebSocket);
    scaleViewport: boolean;
    background: string;
    focus(options?: FocusOptions): void;
    disconnect(): void;
    sendCtrlAltDel(): void;
  }
}
