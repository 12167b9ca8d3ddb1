/** Types for importing single classes of prom-client. Its index also loads OpenTelemetry, `node:cluster` and `node:v8`. */
// biome-ignore-all lint/style/noDefaultExport: this is how ESM sees a CommonJS module
declare module 'prom-client/lib/counter.js' {
  export { Counter as default } from 'prom-client'
}
declare module 'prom-client/lib/gauge.js' {
  export { Gauge as default } from 'prom-client'
}
declare module 'prom-client/lib/histogram.js' {
  export { Histogram as default } from 'prom-client'
}
declare module 'prom-client/lib/registry.js' {
  export { Registry as default } from 'prom-client'
}
