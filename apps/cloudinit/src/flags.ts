/** Parses coreos-cloudinit's flags (`-x` or `--x`) into settings and data sources. docs/rules/cloud-config.md §10. */
import { resolve } from 'node:path'
import {
  booleanFlag,
  builtInFlags,
  createInvocation,
  describeFlagError,
  durationFlag,
  flagName,
  goSyntax,
  parseFlags,
  stringFlag,
} from '@cluster/cli'
import {
  createConfigDriveSource,
  createDigitalOceanSource,
  createEc2Source,
  createFileSource,
  createGceSource,
  createKernelCmdlineSource,
  createPacketSource,
  createUrlSource,
  type DataSource,
} from './sources.ts'

const flags = {
  fromFile: stringFlag({ placeholder: 'FILE', help: 'Read the document from a file' }),
  fromUrl: stringFlag({ placeholder: 'URL', help: '… from a web server' }),
  fromConfigdrive: stringFlag({ placeholder: 'DIR', help: '… from a config drive of OpenStack' }),
  fromProcCmdline: booleanFlag({
    help: '… from the URL in cloud-config-url= on the kernel command line',
  }),
  fromEc2Metadata: stringFlag({
    placeholder: 'URL',
    help: '… from the metadata service of EC2, or one that is compatible',
  }),
  fromMetadataService: booleanFlag({ help: 'The same as --from-ec2-metadata with the usual address', hidden: true }),
  fromGceMetadata: stringFlag({ placeholder: 'URL', help: '… of Google' }),
  fromDigitaloceanMetadata: stringFlag({ placeholder: 'URL', help: '… of DigitalOcean' }),
  fromPacketMetadata: stringFlag({ placeholder: 'URL', help: '… of Packet' }),
  oem: stringFlag({ placeholder: 'NAME', help: 'Take the usual source on ec2-compat, gce, digitalocean or packet' }),
  dryRun: booleanFlag({ help: 'Only show what differs, and which programs and units are missing' }),
  validate: booleanFlag({ help: 'Only check the document' }),
  ignoreFailure: booleanFlag({ help: 'Exit with 0 if the document is missing or invalid' }),
  timeout: durationFlag({ default: 0, help: 'Fail if the units have not started after this time; 0 is no limit' }),
  sshKeyName: stringFlag({ placeholder: 'NAME', default: 'coreos-cloudinit', help: 'Keep SSH keys under this name' }),
  workspace: stringFlag({
    placeholder: 'DIR',
    default: '/var/lib/coreos-cloudinit',
    help: 'Keep scripts and notes here',
  }),
  version: builtInFlags.version,
  help: builtInFlags.help,
}

export const programSummary = 'Sets up this machine as a #cloud-config document says'

/** Each visible flag with its description, for `--help` and the manual page. */
export const flagHelpRows: readonly (readonly [flag: string, about: string])[] = Object.entries(flags)
  .filter(([, { hidden }]) => hidden !== true)
  .map(([key, { isSwitch, placeholder, help: about, defaultText }]) => [
    `--${flagName(key)}${isSwitch ? '' : `=${placeholder}`}`,
    isSwitch || defaultText === '' ? about : `${about} (${defaultText})`,
  ])

export const help = `${programSummary}.

Usage: cloudinit [--dry-run | --validate] SOURCE...

  cloudinit --dry-run --from-file=/etc/cloud-config.yaml   show what would change
  cloudinit --from-file=/etc/cloud-config.yaml             change it; a second time does nothing

${flagHelpRows.map(([flag, about]) => `  ${flag.padEnd(34)} ${about}\n`).join('')}
Exit codes: 0 done, 1 something failed, 2 wrong usage.
`

const flagsWithAddress = [
  'fromUrl',
  'fromEc2Metadata',
  'fromGceMetadata',
  'fromDigitaloceanMetadata',
  'fromPacketMetadata',
] as const

const isWebAddress = (text: string): boolean => {
  if (!URL.canParse(text)) return false
  const { protocol, username } = new URL(text)
  return /^https?:$/.test(protocol) && username === ''
}

const metadataService = 'http://169.254.169.254/'

const oems: Readonly<Record<string, readonly DataSource[]>> = {
  'ec2-compat': [createEc2Source(metadataService), createConfigDriveSource('/media/configdrive')],
  gce: [createGceSource('http://metadata.google.internal/')],
  digitalocean: [createDigitalOceanSource(metadataService)],
  packet: [createPacketSource('https://metadata.packet.net/')],
}

export type CloudinitSettings = ReturnType<typeof readFlags>

/** @throws Error for an unknown flag, an invalid value or an operand */
export function readFlags(argv: readonly string[], kernelCommandLine: () => string) {
  const parsed = parseFlags(flags, argv, goSyntax)
  if (!parsed.ok) throw new Error(describeFlagError(parsed.error).message)
  const { flags: values, given, args } = createInvocation(flags, parsed.value)
  if (args.length > 0) throw new Error(`cloudinit takes only flags, not ${JSON.stringify(args[0])}`)
  for (const key of flagsWithAddress) {
    // The message omits the address, which may contain a password.
    if (given[key] && !isWebAddress(values[key]))
      throw new Error(`--${flagName(key)} takes an address such as http://10.0.0.1/, without a user`)
  }
  const oem = given.oem ? oems[values.oem] : []
  if (oem === undefined) throw new Error(`--oem takes one of ${Object.keys(oems).join(', ')}, not "${values.oem}"`)
  const from = (
    key: (typeof flagsWithAddress)[number] | 'fromFile' | 'fromConfigdrive',
    source: (value: string) => DataSource,
  ): readonly DataSource[] => (given[key] ? [source(values[key])] : [])
  const modes = [
    ['help', values.help],
    ['version', values.version],
    ['validate', values.validate],
    ['dry-run', values.dryRun],
  ] as const
  return {
    sources: [
      ...from('fromFile', createFileSource),
      ...from('fromUrl', createUrlSource),
      ...from('fromConfigdrive', createConfigDriveSource),
      ...from('fromEc2Metadata', createEc2Source),
      ...(values.fromMetadataService ? [createEc2Source(metadataService)] : []),
      ...from('fromGceMetadata', createGceSource),
      ...from('fromDigitaloceanMetadata', createDigitalOceanSource),
      ...from('fromPacketMetadata', createPacketSource),
      ...(values.fromProcCmdline ? [createKernelCmdlineSource(kernelCommandLine())] : []),
      ...oem,
    ],
    workspace: resolve(values.workspace),
    /** `Infinity` for no limit. */
    timeoutMs: values.timeout || Infinity,
    keyLabel: values.sshKeyName,
    mode: modes.find(([, isOn]) => isOn)?.[0] ?? ('apply' as const),
    ignoreFailure: values.ignoreFailure,
  }
}
