import { writeFile } from 'node:fs/promises'
import { booleanFlag, stringFlag } from '@cluster/cli'
import { PkiError, readKey, renderKey } from '@cluster/pki'
import { encodePkcs12, renderCfsslOutput } from '@cluster/pki/internal'
import { listedChoiceFlag, nameArgument } from '../arguments.ts'
import { type CactlContext, defineCactlCommand } from '../context.ts'
import { renderTar } from '../tar.ts'

export const exportCommand = defineCactlCommand({
  usage: '[--insecure] [NAME]',
  description:
    'Writes a tar archive with certificate and private key; of the authority if you give no name. Servers need --insecure: they cannot ask for a passphrase.',
  examples: [
    { line: 'cactl export --insecure core-01 | ssh core-01 sudo tar xf - -C /etc/kvd', about: 'to the machine' },
    { line: 'cactl export --p12 ann.p12 ann', about: 'for the browser of a person' },
    {
      line: 'cactl export --output json core-01 | cfssljson -bare core-01',
      about: 'for programs that read the JSON of cfssl',
    },
  ],
  flags: {
    insecure: booleanFlag({ help: 'Write the private key without encryption' }),
    p12: stringFlag({ placeholder: 'FILE', help: 'Write a PKCS#12 file for a browser' }),
    output: listedChoiceFlag('Output format', ['tar', 'json'], 'tar'),
  },
  argsMax: 1,
  async run(context, { flags, args }) {
    const { io, depot, now } = context
    if (flags.p12 !== '') return await exportForBrowser(context, nameArgument(args), flags.p12)
    const [name] = args
    const isInsecure = flags.insecure
    const isJson = flags.output === 'json'
    if (io.stdout.isTerminal && !isJson)
      throw new PkiError('pki/not-allowed', 'refusing to write a tar archive to a terminal', {
        hint: 'add: | tar xf -',
      })
    const { pem } = name === undefined ? await depot.readAuthorityCertificate() : await depot.readCertificate(name)
    const key = await keyOf(context, name, isInsecure)
    if (isJson) {
      const csr = name === undefined ? '' : (await depot.readRequest(name)).pem
      io.stdout.write(renderCfsslOutput({ cert: pem, csr, key }))
      return 0
    }
    // A tar header has 100 bytes for the name, including the longest suffix.
    const file = (name ?? 'ca').slice(0, 100 - '.key.insecure'.length)
    const files = [
      { name: `${file}.crt`, mode: 0o644, text: pem },
      { name: `${file}.key${isInsecure ? '.insecure' : ''}`, mode: 0o600, text: key },
    ]
    io.stdout.write(renderTar(files, now()))
    return 0
  },
})

async function keyOf(
  { depot, passphrases }: CactlContext,
  name: string | undefined,
  isInsecure: boolean,
): Promise<string> {
  const pem = name === undefined ? await depot.readAuthorityKeyFile() : await depot.readKeyFile(name)
  if (!isInsecure) return pem
  return await passphrases.open(`${name ?? 'CA'} key`, async (passphrase) => renderKey(await readKey(pem, passphrase)))
}

async function exportForBrowser({ io, depot, passphrases }: CactlContext, name: string, file: string): Promise<number> {
  const certificates = [await depot.readCertificate(name), ...(await depot.readIntermediates())]
  const pem = await depot.readKeyFile(name)
  const key = await passphrases.open(`${name} key`, async (passphrase) => readKey(pem, passphrase))
  io.stderr.write('The passphrase of the new file is asked for when it is imported.\n')
  const bytes = await encodePkcs12({ key, certificates, name, passphrase: await passphrases.choose() })
  await writeFile(file, bytes, { mode: 0o600, flag: 'wx' })
  io.stdout.write(`Created ${file}\n`)
  return 0
}
