import react from '@vitejs/plugin-react'
import { defaultClientConditions, defineConfig, type Plugin } from 'vite'
import { createLicencePlugins } from './licence-plugins.ts'

const licences = createLicencePlugins()

/** The playground has an entry of its own, so that nothing of it is in the files that fleetd serves. */
const playgroundEntry: Plugin = {
  name: 'playground-entry',
  transformIndexHtml: { order: 'pre', handler: (html) => html.replace('src/main.tsx', 'src/playground/main.tsx') },
}

/** The API's schemas carry the texts of the OpenAPI document. No browser reads them, and they are 6 KB of the worker. */
const withoutOpenApiTexts: Plugin = {
  name: 'without-openapi-texts',
  transform: {
    filter: { id: /fleet-api\/src\/[\w-]*(?:schema|routes)\.ts$/ },
    handler: (code) =>
      code
        .replace(/(withOpenApiDescription\(\s*|\bsummary: )(['"])(?:\\.|(?!\2)[^\\\n])*\2(?=,)/g, "$1''")
        // The description of a parameter or a field is the last argument. Messages for clients begin in lower case.
        .replace(/([,(]\s*)(['"])(?:[A-Z][a-z]*[ ,:]|true: )(?:\\.|(?!\2)[^\\\n])*\2(?=,?\s*\))/g, "$1''"),
  },
}

/**
 * The entry of a library also exports code for Node, which the bundler drops if nothing uses it. The build fails if a
 * module of Node is still imported after that.
 */
const withoutNodeModules: Plugin = {
  name: 'without-node-modules',
  enforce: 'pre',
  resolveId: { filter: { id: /^node:/ }, handler: (id) => ({ id, external: true, moduleSideEffects: false }) },
  generateBundle(_options, bundle) {
    const imports = Object.values(bundle).flatMap((file) => (file.type === 'chunk' ? file.imports : []))
    const ofNode = imports.find((id) => id.startsWith('node:'))
    if (ofNode !== undefined) this.error(`the console uses code that imports ${ofNode}`)
  },
}

/** The entry imports the app on demand, so that the worker starts first. The app's files must not wait for that. */
const preloadApp: Plugin = {
  name: 'preload-app',
  transformIndexHtml: (_html, { bundle = {} }) =>
    Object.keys(bundle).flatMap((file) => {
      const attrs = /\/app-.*\.js$/.test(file)
        ? { rel: 'modulepreload' }
        : /\/app-.*\.css$/.test(file)
          ? { rel: 'stylesheet' }
          : file.endsWith('.woff2') && { rel: 'preload', as: 'font' }
      return attrs ? { tag: 'link', injectTo: 'head', attrs: { ...attrs, href: `./${file}`, crossorigin: true } } : []
    }),
}

/** `vite build` makes the files that fleetd serves; `vite build --mode playground` makes a folder for any web host. */
export default defineConfig(({ mode }) => ({
  base: './',
  plugins: [react(), withoutNodeModules, mode === 'playground' && playgroundEntry, preloadApp, licences.page],
  // fleetd replaces the placeholder for each page.
  html: { cspNonce: 'NONCE' },
  resolve: { conditions: ['@cluster/source', ...defaultClientConditions] },
  worker: {
    format: 'es',
    plugins: () => [withoutNodeModules, withoutOpenApiTexts, licences.worker],
    rolldownOptions: {
      checks: { ineffectiveDynamicImport: false },
      // The client loads the watch on demand, but the first screen always needs it.
      output: {
        codeSplitting: { groups: [{ name: 'worker', test: /\/worker\.ts$|fleet-api\/src\/watch\.ts$/ }] },
      },
    },
  },
  logLevel: 'warn',
  build: {
    outDir: mode === 'playground' ? 'dist/playground' : 'dist/console',
    target: 'es2023',
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // One file for the first screen. By default it is split into 25, and a browser makes six requests at a time.
    rolldownOptions: {
      output: {
        codeSplitting: {
          groups: [
            { name: 'start', tags: ['$initial'], priority: 1 },
            { name: 'app', test: /\/src\/app\.tsx$/ },
          ],
        },
      },
    },
    reportCompressedSize: false,
    // The playground's worker holds a whole fleetd. A test limits the size of the console.
    chunkSizeWarningLimit: 1000,
  },
}))
