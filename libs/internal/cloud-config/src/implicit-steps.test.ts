import { expect, it } from 'vitest'
import { describeStep, type ImplicitStepsInput, listRequirements, planCloudConfig, withImplicitSteps } from './index.ts'

const groups = new Map(['sudo', 'fleet', 'systemd-journal'].map((name) => [name, []]))

function adapt(lines: string, machine: Partial<ImplicitStepsInput> = {}) {
  const { users = new Set(['root']) } = machine
  const { steps, config } = planCloudConfig(`#cloud-config\n${lines}`, { users })
  return withImplicitSteps({ steps, config, metadata: {}, users, groups, hasSudo: true, keyLabel: 'a', ...machine })
}

const filesOf = (lines: string): string =>
  adapt(lines)
    .steps.flatMap((step) => (step.kind === 'write-file' ? [`${step.path}\n${step.text}`] : []))
    .join('')

it.each([
  'ssh_authorized_keys: [key]',
  'users: [{name: core, groups: [sudo]}]',
  'write_files: [{path: /home/core/ca.crt}]',
  'write_files: [{path: /a, owner: "root:core"}]',
  'write_files: [{path: /a, owner: core}]',
  'write_files: [{path: /a, owner: "core:root"}]',
  'coreos: {units: [{name: a.service, content: "[Service]\\nGroup=core\\nExecStart=/bin/true"}]}',
  'coreos: {units: [{name: a.socket, content: "[Socket]\\nSocketUser = core\\nListenStream=/a"}]}',
  'coreos: {units: [{name: a.service, content: "[Service]\\nUser=core\\nExecStart=/bin/true"}]}',
])('core is added with the rights that it has on CoreOS: %s', (lines) => {
  const [rule, user] = adapt(lines).steps
  expect(rule).toMatchObject({ path: '/etc/sudoers.d/cloudinit-core', mode: 0o440 })
  expect(user).toMatchObject({
    arguments: [
      '--password',
      '*',
      '--create-home',
      '--groups',
      'sudo,fleet,systemd-journal',
      '--shell',
      '/bin/bash',
      'core',
    ],
  })
})

it('an existing core gains no rights; warnings say how to grant them', () => {
  const { steps, warnings } = adapt('ssh_authorized_keys: [key]', { users: new Set(['core']), hasSudo: false })
  expect(steps.map(describeStep)).toEqual(['let 1 key log in as core'])
  expect(warnings.map(({ remedy }) => remedy)).toEqual([
    expect.stringMatching(/^usermod -aG sudo,fleet,systemd-journal core && /),
    'apt-get install sudo',
  ])
})

it.each(['core', 'mia'])('an existing %s gains no rights from its entry in users', (name) => {
  expect(adapt(`users: [{name: ${name}, groups: [sudo, docker]}]`, { users: new Set([name]) }).steps).toEqual([])
})

it('a new core may use docker where that is installed', () => {
  const [, user] = adapt('users: [{name: core}]', { groups: new Map([['docker', []]]) }).steps
  expect(user).toHaveProperty('arguments', expect.arrayContaining(['--groups', 'docker']))
})

it.each([
  ['{name: mia.b, groups: [sudo]}', '/etc/sudoers.d/cloudinit-mia%b\n"mia.b" ALL=(ALL:ALL) NOPASSWD: ALL\n'],
  ['{name: mia, groups: [sudo], passwd: hash}', ''],
  ['{name: mia, groups: [docker]}', ''],
])('only a new member of sudo who has no password needs none: %s', (user, files) => {
  expect(filesOf(`users: [${user}]`)).toBe(files)
})

it('no command goes to the update services of CoreOS', () => {
  const lines =
    'coreos: {update: {reboot-strategy: reboot, group: beta}, units: [{name: locksmithd.service, enable: true}]}'
  expect(adapt(lines).steps.filter(({ kind }) => kind === 'command-unit' || kind === 'enable-unit')).toEqual([
    { kind: 'command-unit', command: 'try-restart', unit: 'fleet.service' },
  ])
})

it.each([
  ['update: {reboot-strategy: etcd-lock}', ['REBOOT=when-required']],
  ['update: {reboot-strategy: reboot}', ['REBOOT=when-required']],
  ['update: {reboot-strategy: "off"}', ['REBOOT=manual']],
  [
    'update: {reboot-strategy: etcd-lock}, locksmith: {window-start: "Thu 4:0", window-length: 1h30m}',
    ['REBOOT=when-required', 'REBOOT_WINDOW=Thu 04:00 1h30m'],
  ],
  ['update: {reboot-strategy: reboot}, units: [{name: locksmithd.service, content: "[Service]\\nExecStart=/x"}]', []],
  ...['etcd-lock', 'reboot', '"off"'].flatMap((strategy) =>
    [
      'units: [{name: locksmithd.service, mask: true}]',
      'locksmith: {window-start: "04:00"}',
      'locksmith: {window-length: 1h}',
      'locksmith: {window-start: "04:00", window-length: long}',
    ].map((obstacle): [string, string[]] => [`update: {reboot-strategy: ${strategy}}, ${obstacle}`, ['REBOOT=manual']]),
  ),
  ['update: {group: beta}', []],
])('fleetd does the work of locksmith for %s', (coreos, settings) => {
  const texts = adapt(`coreos: {${coreos}}`).steps.map((step) => (step.kind === 'write-file' ? step.text : ''))
  expect(texts.join('').match(/(?<=FLEET_)[^"]+/g) ?? []).toEqual(settings)
})

it.each([
  [
    'addr: "10.0.0.1:4001", peer-addr: "10.0.0.1:7001", discovery: "http://d/t"',
    [
      'ADVERTISE_CLIENT_URLS=http://10.0.0.1:4001',
      'LISTEN_CLIENT_URLS=http://0.0.0.0:4001,http://127.0.0.1:2379',
      'INITIAL_ADVERTISE_PEER_URLS=http://10.0.0.1:7001',
      'LISTEN_PEER_URLS=http://0.0.0.0:7001',
    ],
  ],
  [
    'addr: "a:4001", bind-addr: 10.0.0.1, cert-file: /c',
    ['ADVERTISE_CLIENT_URLS=https://a:4001', 'LISTEN_CLIENT_URLS=https://10.0.0.1:4001'],
  ],
  [
    'peer-addr: "a:2380"',
    [
      'INITIAL_ADVERTISE_PEER_URLS=http://a:2380',
      'LISTEN_PEER_URLS=http://0.0.0.0:2380',
      'INITIAL_CLUSTER=%m=http://a:2380',
    ],
  ],
  [
    'addr: "a:2379", peer-addr: "a:2380", cert-file: /c',
    [
      'ADVERTISE_CLIENT_URLS=https://a:2379',
      'LISTEN_CLIENT_URLS=https://0.0.0.0:2379',
      'INITIAL_ADVERTISE_PEER_URLS=http://a:2380',
      'LISTEN_PEER_URLS=http://0.0.0.0:2380',
      'INITIAL_CLUSTER=%m=http://a:2380',
    ],
  ],
  [
    'addr: "a:2379", peer-addr: "a:2380", peer-bind-addr: 10.0.0.1, peer-cert-file: /c',
    [
      'ADVERTISE_CLIENT_URLS=http://a:2379',
      'LISTEN_CLIENT_URLS=http://0.0.0.0:2379',
      'INITIAL_ADVERTISE_PEER_URLS=https://a:2380',
      'LISTEN_PEER_URLS=https://10.0.0.1:2380',
      'INITIAL_CLUSTER=%m=https://a:2380',
    ],
  ],
])('the addresses of etcd 0.4 become URLs: %s', (section, variables) => {
  const [, urls = ''] = filesOf(`coreos: {etcd: {${section}}}`).split('19-cloudinit-urls.conf')
  expect(urls.match(/(?<=ETCD_)[^"]+/g)).toEqual(variables)
})

it.each([
  ['etcd.service', 'ETCD_NAME=old'],
  ['etcd2.service', 'ETCD_NAME=new'],
])('of the sections etcd and etcd2, only that of the started unit counts: %s', (unit, name) => {
  const files = filesOf(`coreos: {etcd: {name: old}, etcd2: {name: new}, units: [{name: ${unit}, command: start}]}`)
  expect(files.match(/ETCD_NAME=\w+/g)).toEqual([name])
})

it('what a document provides itself is no requirement', () => {
  const content = `[Unit]
Requires=docker.service b@1.service dev-sdb.device
[Service]
ExecStartPre=-/usr/bin/optional
ExecStartPre=/bin/chmod +x /opt/bin/fetched
ExecStartPre=/opt/bin/written
ExecStart=/opt/bin/fetched`
  const units = [
    { name: 'a.service', command: 'start', content },
    { name: 'b@.service', content: '[Unit]\nRequires=c@%i.service' },
    { name: 'gone.service', command: 'stop' },
    { name: 'fleet.service', command: 'start' },
  ]
  const { steps } = adapt(JSON.stringify({ write_files: [{ path: '/opt/bin/written' }], coreos: { units } }))
  expect(listRequirements(steps).map(({ name }) => name)).toEqual(['fleet.service', 'docker.service', '/bin/chmod'])
})

it.each([
  'write_files: [{path: /home/corey/a, owner: "corey:hardcore"}]',
  'write_files: [{path: /etc/a.ini, content: "User=core"}]',
  'coreos: {units: [{name: a.service, content: "[Service]\\nUser=coredns"}]}',
  'users: [{name: mia, ssh_authorized_keys: [key], coreos-ssh-import-github: mia}]',
])('no core that can become root is added for %s', (lines) => expect(filesOf(lines)).not.toContain('sudoers'))

it("the platform's keys and the document's keys of core do not replace each other", () => {
  const { steps } = adapt('ssh_authorized_keys: [one]\nusers: [{name: core, ssh_authorized_keys: [two]}]', {
    metadata: { keys: ['three'] },
    keyLabel: 'coreos-cloudinit',
  })
  expect(steps.slice(1)).toMatchObject([
    { kind: 'add-user' },
    { kind: 'authorize-keys', keys: ['two', 'one', 'three'] },
  ])
})

it.each([
  ['59s', 'manual'],
  ['1m', 'when-required'],
  ['168h', 'when-required'],
  ['168h1m', 'manual'],
])('a reboot window of %s gives FLEET_REBOOT=%s', (length, mode) =>
  expect(
    filesOf(`coreos: {update: {reboot-strategy: reboot}, locksmith: {window-start: "4:00", window-length: ${length}}}`),
  ).toContain(`"FLEET_REBOOT=${mode}"`),
)

it.each(['discovery: "http://d/t"', 'discovery-srv: a.org', 'initial-cluster: "a=http://a:2380"'])(
  'a member of etcd 0.4 with %s does not found a cluster of its own',
  (key) => {
    const files = filesOf(`coreos: {etcd: {peer-addr: "a:2380", ${key}}}`)
    expect([files.includes('ETCD_LISTEN_PEER_URLS='), files.includes('ETCD_INITIAL_CLUSTER=%m')]).toEqual([true, false])
  },
)

it.each<[object, string]>([
  ...['Requires', 'Requisite', 'BindsTo'].map((key): [object, string] => [
    { content: `[Unit]\n${key}=b.service` },
    'b.service',
  ]),
  [{ content: '[Service]\nExecStart=/bin/b' }, '/bin/b'],
  [{ enable: true }, 'a.service'],
  ...['restart', 'reload', 'reload-or-restart'].map((command): [object, string] => [{ command }, 'a.service']),
  [{ command: 'start', 'drop-ins': [{ name: 'a.conf', content: '[Unit]' }] }, 'a.service'],
])('a unit with %j needs %s on the machine', (unit, name) => {
  const { steps } = adapt(JSON.stringify({ coreos: { units: [{ name: 'a.service', ...unit }] } }))
  expect(listRequirements(steps)).toMatchObject([{ name }])
})
