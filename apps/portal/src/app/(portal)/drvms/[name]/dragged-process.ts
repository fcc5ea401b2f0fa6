/** The type under which a dragged row of the process table carries its pid. */
export const DRAGGED_PROCESS = 'application/x-drvs-pid';
