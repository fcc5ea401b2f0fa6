export { type Cell, type Columns, readTable, type Table, type TableRow } from './table.js';
