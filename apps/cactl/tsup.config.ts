import { defineConfig } from 'tsup'
import { appFilesApart } from '../../tools/config/tsup.program.config.ts'

/** The libraries that issue certificates and decrypt keys: most commands need neither. */
const pki = ['x509-generators', 'password-encryption'].map((name) => `../../libs/pki/src/${name}.ts`)

/** `etcd-ca` is the same program under the name that existing scripts use. */
export default defineConfig(appFilesApart({ cactl: 'src/main.ts', 'etcd-ca': 'src/main.ts' }, pki))
