/** Documents that we deliberately handle differently from coreos-cloudinit: docs/compatibility/cloud-config.md. */
import type { Deviation, Difference } from '../vector-set.ts'

const deviation = (name: string, reason: string, outcome: readonly Difference[]): Deviation => ({
  set: 'cloud-config',
  case: name,
  reason,
  outcome,
})

const otherText = (at: string, expected: string, actual: string): Difference => ({ at, expected, actual })

const replacedTwice = (name: string, expected: string, actual: string): Deviation =>
  deviation(`environment.json: variable: ${name}`, 'every address is replaced, also right behind another', [
    otherText('config.write_files[0].content', expected, actual),
    otherText('files[1].text', expected, actual),
  ])

const trueLine = (name: string, recorded: number, line: number): Deviation =>
  deviation(name, 'the line is that of the key itself, not of the first one that looks like it', [
    { at: 'report[0].line', expected: recorded, actual: line },
  ])

const hiddenPassword = 'other users must not read the password of the store'

/** The password moves from the drop-in to a file of mode 0600. All other variables stay. */
function passwordInOwnFile(name: string, unit: string, variables: string): Deviation {
  const [dropIn, secrets] = [`/run/systemd/system/${unit}.d/20-cloudinit.conf`, `/run/coreos-cloudinit/${unit}.env`]
  const all = variables.split(/;\s+/)
  const password = all.find((variable) => variable.includes('PASSWORD'))
  const textOf = (some: readonly string[]): string =>
    `[Service]\n${some.map((one) => `Environment="${one}"\n`).join('')}`
  const text = `${textOf(all.filter((variable) => variable !== password))}EnvironmentFile=${secrets}\n`
  return deviation(name, hiddenPassword, [
    otherText('steps[0].write', dropIn, secrets),
    { at: 'steps[1].daemon-reload', expected: true, actual: undefined },
    { at: 'steps[1].write', expected: undefined, actual: dropIn },
    { at: 'steps[2]', expected: undefined, actual: { 'daemon-reload': true } },
    otherText('files[0].path', dropIn, secrets),
    otherText('files[0].mode', '0644', '0600'),
    otherText('files[0].text', textOf(all), `${password}\n`),
    { at: 'files[1]', expected: undefined, actual: { path: dropIn, mode: '0644', text } },
  ])
}

export const cloudConfigDeviations: readonly Deviation[] = [
  deviation('flannel.json: every key', hiddenPassword, [otherText('files[0].mode', '0644', '0600')]),
  ...['every key', 'every key with hyphens'].map((name) =>
    passwordInOwnFile(
      `fleet.json: ${name}`,
      'fleet.service',
      `FLEET_AGENT_TTL=30s; FLEET_AUTHORIZED_KEYS_FILE=/a; FLEET_DISABLE_ENGINE=true; FLEET_ENGINE_RECONCILE_INTERVAL=2;
      FLEET_ETCD_CAFILE=/ca; FLEET_ETCD_CERTFILE=/c; FLEET_ETCD_KEYFILE=/k; FLEET_ETCD_KEY_PREFIX=/_coreos.com/fleet/;
      FLEET_ETCD_REQUEST_TIMEOUT=1.5; FLEET_ETCD_SERVERS=http://127.0.0.1:2379,http://127.0.0.1:4001;
      FLEET_ETCD_USERNAME=u; FLEET_ETCD_PASSWORD=p; FLEET_METADATA=region=eu,disk=ssd; FLEET_PUBLIC_IP=203.0.113.7;
      FLEET_TOKEN_LIMIT=100; FLEET_VERBOSITY=1; FLEET_VERIFY_UNITS=true`,
    ),
  ),
  passwordInOwnFile(
    'fleet.json: locksmith: every key',
    'locksmithd.service',
    `LOCKSMITHD_ENDPOINT=http://192.0.2.1:2379; LOCKSMITHD_ETCD_CAFILE=/ca; LOCKSMITHD_ETCD_CERTFILE=/c;
    LOCKSMITHD_ETCD_KEYFILE=/k; LOCKSMITHD_ETCD_USERNAME=u; LOCKSMITHD_ETCD_PASSWORD=p; LOCKSMITHD_GROUP=g;
    REBOOT_WINDOW_START=Thu 04:00; REBOOT_WINDOW_LENGTH=1h`,
  ),
  replacedTwice('twice without anything between', '192.0.2.7$private_ipv4\n', '192.0.2.7192.0.2.7\n'),
  replacedTwice('three in a row', '192.0.2.7$private_ipv4192.0.2.7\n', '192.0.2.7192.0.2.7192.0.2.7\n'),
  deviation(
    'etcd2.json: quotes, backslash, dollar, line end in a value: nothing is escaped',
    'the service gets the value that the document has',
    [
      otherText(
        'files[0].text',
        '[Service]\nEnvironment="ETCD_CORS=one\ntwo"\nEnvironment="ETCD_NAME=a"b\\c$d"\n',
        '[Service]\nEnvironment="ETCD_CORS=one\\ntwo"\nEnvironment="ETCD_NAME=a\\"b\\\\c$d"\n',
      ),
    ],
  ),
  deviation('fleet.json: metadata with quotes inside', 'the service gets the value that the document has', [
    otherText(
      'files[0].text',
      '[Service]\nEnvironment="FLEET_METADATA=name="node 1""\n',
      '[Service]\nEnvironment="FLEET_METADATA=name=\\"node 1\\""\n',
    ),
  ]),
  deviation('etcd2.json: masked for this boot: unmasked again at once', 'a mask that the document sets stays', [
    { at: 'files[0]', expected: undefined, actual: { path: '/run/systemd/system/etcd2.service', link: '/dev/null' } },
  ]),
  deviation(
    'units.json: masks of this boot of the four own services are removed',
    'a document that does not mention a service leaves its mask',
    ['etcd', 'etcd2', 'fleet', 'locksmithd'].map((name, index) => ({
      at: `files[${index}]`,
      expected: { path: `/run/systemd/system/${name}.service`, removed: true },
      actual: undefined,
    })),
  ),
  ...['blank', 'empty line', 'byte order mark'].map((what) =>
    deviation(`recognise.json: ${what} before the header`, 'the machine gets its keys, and the document a finding', [
      { at: 'kind', expected: 'unrecognized', actual: 'cloud-config' },
      {
        at: 'report[0]',
        expected: { kind: 'error', line: 1, message: 'must be "#cloud-config" or begin with "#!"' },
        actual: undefined,
      },
      { at: 'error', expected: 'Unrecognized user-data format', actual: undefined },
    ]),
  ),
  deviation(
    'users.json: same user twice: the second is an existing one',
    'a password is never an argument of useradd; the replay cannot tell which entry set it',
    [
      { at: 'steps[0].run[2]', expected: '*', actual: 'y' },
      { at: 'steps[1]', expected: { run: ['chpasswd', '-e'], stdin: 'mia:y' }, actual: undefined },
    ],
  ),
  deviation(
    'write-files.json: own /etc/environment by another spelling of the path',
    'the file of the document counts, however its path is written',
    [
      { at: 'steps[1]', expected: { write: '/etc/environment' }, actual: undefined },
      otherText('files[0].text', 'A=1\nCOREOS_PRIVATE_IPV4=192.0.2.7\nCOREOS_PUBLIC_IPV4=203.0.113.7\n', 'A=1\n'),
    ],
  ),
  deviation(
    'seeds.json: development box: no cluster, files and users',
    'systemd reads a drop-in from write_files before units are started',
    [
      { at: 'steps[10].stop', expected: 'locksmithd.service', actual: undefined },
      { at: 'steps[10].daemon-reload', expected: undefined, actual: true },
      { at: 'steps[11].restart', expected: 'update-engine.service', actual: undefined },
      { at: 'steps[11].stop', expected: undefined, actual: 'locksmithd.service' },
      { at: 'steps[12]', expected: undefined, actual: { restart: 'update-engine.service' } },
    ],
  ),
  trueLine('validate.json: lines: the first line that looks like the key counts', 6, 8),
  trueLine('yaml.json: duplicate map key, the second empty: all reset', 2, 5),
  trueLine('yaml.json: duplicate list key, the second empty: reset', 2, 3),
  trueLine('yaml.json: duplicate map key, the second text: first stays', 2, 5),
  deviation(
    'yaml-forms.json: anchor on a key',
    'a value of manage_etc_hosts that ends the run there is a finding here, before anything is done',
    [
      { at: 'report[0]', expected: undefined, actual: { kind: 'error', line: 3, message: 'invalid value hostname' } },
      {
        at: 'refused[0]',
        expected: undefined,
        actual: {
          line: 3,
          severity: 'error',
          kind: 'invalid-value',
          message: 'invalid value hostname',
          remedy: 'write localhost, or remove the key',
        },
      },
    ],
  ),
  deviation(
    'yaml.json: keys: a list as key',
    'a key that nobody can read is mostly a template that was not filled in',
    [{ at: 'config.hostname', expected: 'node1', actual: undefined }],
  ),
]
