/** Files, reloads and images of updates on the package, where fleetd runs in its sandbox. The units run on an agent. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let cluster: GuideLab
let onAgent = ''
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1, agents: 1, engine: 'docker' })
  onAgent = `[X-Fleet]\nMachineID=${(await agent('cat /etc/machine-id')).trim()}\nMinReadySec=1`
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

const sh = (script: string): Promise<string> => cluster.sh('m1', script)
const agent = (script: string): Promise<string> => cluster.sh('m2', script)
const write = (path: string, text: string) => sh(`mkdir -p "$(dirname ${path})"; cat > ${path} <<'END'\n${text}\nEND`)
const invocationOf = (unit: string) => agent(`systemctl show -P InvocationID ${unit}`)
/** The output of a command that must exit with 1. */
const failureOf = (command: string) => sh(`if ${command} 2>&1; then exit 9; else [ $? = 1 ]; fi`)
const untilPrints = (script: string, printed: string) =>
  until(() => agent(`${script} || true`), {
    what: `${script} prints ${printed}`,
    is: (text) => text.trim() === printed,
    timeoutMs: 120_000,
  })

it('files reach a dynamic user with their bytes and modes, reload, roll back, and are there after a reboot', async () => {
  await write(
    'edge/load',
    '#!/bin/sh\ngrep -q bad "$1" && { echo "bad configuration"; exit 1; }\ncp "$1" /run/edge/conf',
  )
  await write(
    'edge/edge.service',
    `[Service]
DynamicUser=yes
RuntimeDirectory=edge
ExecStartPre=\${FLEET_FILES}/load \${FLEET_FILES}/conf
ExecStartPre=/bin/cp \${FLEET_FILES}/data/binary /run/edge/
ExecStartPre=/usr/bin/test -d \${FLEET_FILES}/data/empty
ExecStart=/bin/sleep infinity
ExecReload=\${FLEET_FILES}/load \${FLEET_FILES}/conf
${onAgent}
File=load conf data
OnFileChange=reload`,
  )
  await sh('cd edge; chmod +x load; echo one > conf; mkdir -p data/empty; head -c 1M /dev/urandom > data/binary')
  await sh('fleetctl apply --yes edge/')
  expect(await agent('sha256sum < /run/edge/binary')).toBe(await sh('sha256sum < edge/data/binary'))
  // The zone file is public: the name server reads it without any rights, and tells it to all who ask.
  // cluster-version holds one number, which follows from the installed release and the features in use.
  const readable = `runuser -u nobody -- find /var/lib/fleet -type f -size +0 -readable ! -path "*/files/*" \\
    ! -path /var/lib/fleet/names.json ! -path /var/lib/fleet/cluster-version 2>/dev/null || true`
  expect([await sh(readable), await agent(readable)]).toEqual(['', ''])
  const invocation = await invocationOf('edge')

  await sh('echo two > edge/conf; fleetctl apply --yes edge/')
  expect(await agent('cat /run/edge/conf; rm /run/edge/conf')).toBe('two\n')
  expect(await sh('fleetctl reload edge')).toContain('edge.service reloaded')
  expect(await agent('cat /run/edge/conf; rm /run/edge/conf')).toBe('two\n')

  expect(await failureOf('echo bad > edge/conf; fleetctl apply --yes edge/')).toMatch(
    /ExecReload= has failed.*bad configuration/s,
  )
  expect([await agent('cat /run/edge/conf'), await invocationOf('edge')]).toEqual(['two\n', invocation])

  await cluster.lab.reboot('m2')
  await untilPrints('cat /run/edge/conf', 'two')
})

it('a container reads its files, keeps running if its next image is missing, and comes back with docker', async () => {
  const page = (image: string) =>
    write(
      'page/page.service',
      `[Unit]
Requires=docker.service
After=docker.service
[Service]
ExecStart=/usr/bin/docker run --rm --init --name page --user 1000 -v \${FLEET_FILES}:/files:ro ${image} sleep 100000
Restart=always
${onAgent}
File=index.html
Recover=no`,
    )
  await write('page/index.html', 'hello')
  await page('busybox')
  await sh('fleetctl apply --yes page/')
  await untilPrints('docker exec page cat /files/index.html', 'hello')
  const invocation = await invocationOf('page')
  await page('busybox:missing')
  expect(await failureOf('fleetctl apply --yes --force page/')).toContain('the image busybox:missing cannot be pulled')
  expect(await invocationOf('page')).toBe(invocation)

  const untilReason = (text: string) =>
    until(() => sh('fleetctl why page'), {
      what: text,
      is: (why) => why.replace(/\s+/g, ' ').includes(text),
      timeoutMs: 60_000,
    })
  await agent('systemctl stop docker')
  await untilReason('stopped with docker.service')
  await agent('systemctl start docker')
  await untilPrints('docker exec page cat /files/index.html', 'hello')

  await agent('systemctl stop page')
  await until(() => sh('fleetctl list-units --no-legend --fields active page'), {
    what: 'the stop',
    is: (text) => /inactive|failed/.test(text),
  })
  await agent('systemctl stop docker; systemctl start docker')
  // The agent has made further rounds when it has reloaded another unit.
  await sh('fleetctl reload edge')
  expect(await sh('fleetctl why page')).not.toContain('stopped with')
  expect(await agent('systemctl is-active page || true')).toMatch(/^(?:inactive|failed)/)
})
