import { useEffect, useEffectEvent } from 'react';

/** While something would be lost, the browser asks before the page is closed. */
export function useLeaveWarning(wouldLose: () => boolean): void {
  const warn = useEffectEvent((event: BeforeUnloadEvent) => wouldLose() && event.preventDefault());
  useEffect(() => {
    const listener = (event: BeforeUnloadEvent) => void warn(event);
    addEventListener('beforeunload', listener);
    return () => removeEventListener('beforeunload', listener);
  }, []);
}
