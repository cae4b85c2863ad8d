/** Types for `/uplot.js`, which src/uplot.ts serves from the npm package. */
export { default } from 'uplot';
