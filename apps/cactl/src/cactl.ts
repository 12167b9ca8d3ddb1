/** The commands and global flags of cactl. */
import type { Command, CommandLine, Flag } from '@cluster/cli'
import type { Context, RunCommand } from './context.ts'
import { version } from './version.ts'

const text = (placeholder: string, summary: string, byDefault = ''): Flag => ({
  kind: 'string',
  default: byDefault,
  placeholder,
  summary,
})
const list = (placeholder: string, summary: string): Flag => ({
  kind: 'string',
  default: '',
  placeholder,
  summary,
  repeats: true,
})
const choice = (summary: string, first: string, ...others: readonly string[]): Flag => ({
  kind: 'string',
  default: first,
  choices: [first, ...others],
  summary: `${summary}: ${[first, ...others].join(', ')}`,
})
const count = (summary: string): Flag => ({ kind: 'int', default: 0, summary })
const toggle = (summary: string): Flag => ({ kind: 'boolean', default: false, summary })

const keyFlags = {
  'key-type': choice('Kind of key', 'ecdsa-p256', 'ecdsa-p384', 'ed25519', 'rsa-2048', 'rsa-3072', 'rsa-4096'),
  'key-bits': count('The same as --key-type rsa-N'),
}
/** The flags for the subject of a CA or a host. */
const ownerFlags = {
  organization: text('NAME', 'Organization in the certificate', 'etcd-ca'),
  country: text('CODE', 'Country in the certificate'),
}
const lifeFlags = { days: count('Valid for so many days'), years: count('Valid for so many years') }
const output = choice('Form of the answer', 'text', 'json')

const command = (
  declared: Omit<Command<Context>, 'load' | 'usageExitCode'>,
  load: () => Promise<RunCommand>,
): Command<Context> => ({
  ...declared,
  // etcd-ca exits with 1 on a usage error.
  usageExitCode: 1,
  load,
})

export const cactl: CommandLine<Context> = {
  program: 'cactl',
  version,
  summary: 'A certificate authority for your machines, in the files of etcd-ca.',
  examples: [
    { line: 'cactl init', about: 'make the authority' },
    { line: 'cactl new-cert --ip 10.0.0.1 core-01', about: 'make a key and a request for a machine' },
    { line: 'cactl sign core-01', about: 'sign the request' },
    { line: 'cactl export --insecure core-01 | tar xf -', about: 'take certificate and key to the machine' },
  ],
  flags: {
    'depot-path': text('DIR', 'Folder for keys and certificates', '.etcd-ca'),
    'passphrase-file': text('FILE', 'Read the passphrase of the key from here; or set CACTL_PASSPHRASE'),
  },
  environmentPrefix: 'CACTL_',
  commands: [
    command(
      {
        name: 'init',
        group: 'Authority',
        summary: 'Make the authority',
        usage: 'init [--cert FILE --key FILE]',
        description:
          'Makes a root certificate and its key. With --cert and --key it takes over one that OpenSSL or cfssl made.',
        examples: [
          { line: 'cactl init --organization example', about: 'an authority for ten years' },
          { line: 'cactl init --permit example.org,10.0.0.0/8', about: 'one that can only sign for these names' },
          { line: 'cactl init --cert ca.pem --key ca-key.pem', about: 'take over an authority' },
        ],
        flags: {
          cert: text('FILE', 'Take over this certificate; the file also holds its issuers, up to the root'),
          key: text('FILE', 'Take over this private key'),
          ...ownerFlags,
          permit: list('NAME,...', 'Sign only for these domains and address ranges'),
          ...keyFlags,
          ...lifeFlags,
        },
        argsMax: 0,
      },
      async () => (await import('./commands/init.ts')).init,
    ),
    command(
      {
        name: 'new-cert',
        group: 'Certificates',
        summary: 'Make a key and a request',
        usage: 'new-cert [--ip ADDRESS] [--domain NAME] NAME',
        description:
          'Makes a private key and a request for a certificate. Clients can dial the machine by the addresses and domains that you give.',
        examples: [
          {
            line: 'cactl new-cert --ip 10.0.0.1 --domain core-01.example.org core-01',
            about: 'for a machine with two names',
          },
          { line: 'cactl new-cert --csr-json csr.json core-01', about: 'from a request file of cfssl' },
        ],
        flags: {
          ip: list('ADDRESS', 'IP address of the machine; 127.0.0.1 if you give no name at all'),
          domain: list('NAME', 'DNS name of the machine'),
          ...ownerFlags,
          'csr-json': text('FILE', 'Take names and kind of key from a request file of cfssl'),
          ...keyFlags,
        },
        argsMax: 1,
      },
      async () => (await import('./commands/new-cert.ts')).newCert,
    ),
    command(
      {
        name: 'sign',
        group: 'Certificates',
        summary: 'Sign a request',
        usage: 'sign [--profile PROFILE] NAME',
        description:
          'Makes the certificate that was asked for with new-cert, valid for a year. Members of a store need the profile peer, which is for servers and clients.',
        examples: [
          { line: 'cactl sign core-01', about: 'for a member of a store' },
          { line: 'cactl sign --profile client --days 30 ann', about: 'for a person' },
          { line: 'cactl sign --csr web.csr web', about: 'a request that OpenSSL made' },
        ],
        flags: {
          profile: text(
            'PROFILE',
            'peer, server, client, member, agent or operator; with --config one of its profiles',
          ),
          csr: text('FILE', 'Sign this request'),
          config: text('FILE', 'Take the profile from a configuration of cfssl'),
          ...lifeFlags,
        },
        argsMax: 1,
      },
      async () => (await import('./commands/sign.ts')).sign,
    ),
    command(
      {
        name: 'renew',
        group: 'Certificates',
        summary: 'Make a new certificate for the same key',
        usage: 'renew NAME',
        description:
          'Replaces a certificate by one with the same names and purpose that expires later. The old one stays valid until it expires.',
        examples: [{ line: 'cactl renew core-01', about: 'for as long as the last time' }],
        flags: lifeFlags,
        argsMax: 1,
      },
      async () => (await import('./commands/renew.ts')).renew,
    ),
    command(
      {
        name: 'revoke',
        group: 'Certificates',
        summary: 'Shut a machine or a person out',
        usage: 'revoke [--reason REASON] NAME',
        description:
          'Revokes every certificate that NAME ever got, and makes the revocation list anew. It counts where that list is.',
        examples: [{ line: 'cactl revoke --reason keyCompromise core-01', about: 'after a machine was stolen' }],
        flags: {
          reason: choice(
            'Why',
            'unspecified',
            'keyCompromise',
            'superseded',
            'cessationOfOperation',
            'affiliationChanged',
          ),
        },
        argsMax: 1,
      },
      async () => (await import('./commands/revoke.ts')).revoke,
    ),
    command(
      {
        name: 'crl',
        group: 'Authority',
        summary: 'Make and print the revocation list',
        usage: 'crl',
        description: 'Makes the revocation list anew and prints it. A list is valid for a week: run this each day.',
        examples: [{ line: 'cactl crl > /etc/kvd/ca.crl', about: 'for servers' }],
        flags: {},
        argsMax: 0,
      },
      async () => (await import('./commands/revoke.ts')).printRevocationList,
    ),
    command(
      {
        name: 'rotate-ca',
        group: 'Authority',
        summary: 'Replace the authority without an interruption',
        usage: 'rotate-ca [--step STEP]',
        description:
          'Replaces the authority in three steps: prepare makes a new one, sign lets it sign all certificates anew, finish forgets the old one. Between them you copy files to your machines; without --step it says which.',
        examples: [{ line: 'cactl rotate-ca', about: 'what to do next' }],
        flags: {
          step: {
            kind: 'string',
            default: '',
            choices: ['prepare', 'sign', 'finish'],
            placeholder: 'STEP',
            summary: 'prepare, sign or finish',
          },
        },
        argsMax: 0,
      },
      async () => (await import('./commands/rotate-ca.ts')).rotateAuthority,
    ),
    command(
      {
        name: 'chain',
        group: 'Files',
        summary: 'Print the authority, and the certificate of a machine',
        usage: 'chain [NAME]',
        description: 'Prints the certificate of the authority, followed by that of NAME.',
        examples: [{ line: 'cactl chain > ca.crt', about: 'for clients, so that they trust your servers' }],
        flags: {},
        argsMax: 1,
      },
      async () => (await import('./commands/chain.ts')).chain,
    ),
    command(
      {
        name: 'bundle',
        group: 'Files',
        summary: 'Print the certificate file for a server',
        usage: 'bundle NAME',
        description:
          'Prints the certificate of NAME, followed by the intermediates up to the root: what servers want in their certificate file.',
        examples: [{ line: 'cactl bundle core-01 > server.crt', about: 'for --cert-file' }],
        flags: {},
        argsMax: 1,
      },
      async () => (await import('./commands/chain.ts')).bundle,
    ),
    command(
      {
        name: 'export',
        group: 'Files',
        summary: 'Pack a certificate and its key',
        usage: 'export [--insecure] [NAME]',
        description:
          'Writes a tar archive with certificate and private key; of the authority if you give no name. Servers need --insecure: they cannot ask for a passphrase.',
        examples: [
          { line: 'cactl export --insecure core-01 | ssh core-01 sudo tar xf - -C /etc/kvd', about: 'to the machine' },
          { line: 'cactl export --p12 ann.p12 ann', about: 'for the browser of a person' },
          {
            line: 'cactl export --output json core-01 | cfssljson -bare core-01',
            about: 'for programs that know cfssl',
          },
        ],
        flags: {
          insecure: toggle('Write the private key without encryption'),
          p12: text('FILE', 'Write a PKCS#12 file for a browser'),
          output: choice('Form of the answer', 'tar', 'json'),
        },
        argsMax: 1,
      },
      async () => (await import('./commands/export.ts')).exportFiles,
    ),
    command(
      {
        name: 'status',
        group: 'Look',
        summary: 'List all certificates and when they expire',
        usage: 'status',
        description: 'Lists the authority and all certificates. Those with less than 60 days are marked.',
        examples: [{ line: 'cactl status', about: 'what to renew' }],
        flags: { output },
        argsMax: 0,
      },
      async () => (await import('./commands/status.ts')).status,
    ),
    command(
      {
        name: 'inspect',
        group: 'Look',
        summary: 'Show what is in a certificate',
        usage: 'inspect NAME|FILE|URL',
        description:
          'Shows for whom and for what a certificate is, and until when. Takes a name from the depot, any file, or the address of a server.',
        examples: [{ line: 'cactl inspect /etc/kvd/server.crt', about: 'any certificate' }],
        flags: { output },
        argsMax: 1,
      },
      async () => (await import('./commands/inspect.ts')).inspect,
    ),
    command(
      {
        name: 'verify',
        group: 'Look',
        summary: 'Say what is wrong with a certificate',
        usage: 'verify [--name NAME] [--purpose server|client] NAME|FILE|URL',
        description:
          'Says everything that is wrong with a certificate, and what to do. Exits with 1 if it must be refused.',
        examples: [
          { line: 'cactl verify https://10.0.0.1:2379', about: 'why clients refuse a server that runs' },
          {
            line: 'cactl verify --purpose server --name 10.0.0.1 core-01',
            about: 'whether they will accept a new one',
          },
        ],
        flags: {
          name: text('NAME', 'The name or address that clients dial'),
          purpose: {
            kind: 'string',
            default: '',
            choices: ['server', 'client'],
            summary: 'What it is used for: server or client',
          },
          ca: text('FILE', 'Trust these authorities, not that of the depot'),
          output,
        },
        argsMax: 1,
      },
      async () => (await import('./commands/verify.ts')).verify,
    ),
  ],
}
