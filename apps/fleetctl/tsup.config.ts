import { readdirSync } from 'node:fs'
import { defineConfig } from 'tsup'
import { appFilesApart } from '../../tools/config/tsup.program.config.ts'

const commands = readdirSync('src/commands').map((name) => `src/commands/${name}`)
const rarelyNeeded = [
  'connect',
  'files/glob-files',
  'files/lint-files',
  'files/machine-crl',
  'files/quadlet-files',
  'machines/forward',
  'machines/host-units',
  'machines/process-log',
  'machines/store-client',
  'machines/this-computer',
  'machines/tunnel',
  'prompt',
  'watched-list',
].map((name) => `src/${name}.ts`)
/** TLS with all that reads certificates. */
const secure = '../../libs/http/src/secure.ts'
/** The libraries that issue certificates and decrypt keys. */
const pki = ['x509-generators', 'password-encryption'].map((name) => `../../libs/pki/src/${name}.ts`)

export default defineConfig(appFilesApart({ fleetctl: 'src/main.ts' }, [...commands, ...rarelyNeeded, secure, ...pki]))
