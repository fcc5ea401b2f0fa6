// What each module has passed to `jest.setTimeout`, by its path. globals.mjs is loaded once per module; this file is shared.
/** @type {Map<string, number>} */
export const limitsMs = new Map();
