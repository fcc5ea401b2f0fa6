export { readAddressList } from './addresses.js';
export { type Cell, type Columns, likelyHeaders, readTable, type Table, type TableRow } from './table.js';
