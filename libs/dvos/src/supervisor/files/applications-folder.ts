import { join } from 'node:path';

/** The storage pool's folder of programs for all DRVMs. @param drvmFolder a DRVM's folder in that pool */
export const applicationsFolderOf = (drvmFolder: string): string => join(drvmFolder, '../../applications');
