/** Attacks of a workload through the processes that fleetd starts for it, and of a local user through Node. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { until } from '../src/until.ts'
import { type GuideLab, openPackagedCluster } from './guide.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openPackagedCluster({ members: 1 })
  await sh('useradd app; mkdir -m 777 /srv/private /srv/open; echo hidden > /srv/private/f')
}, 600_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

const sh = (script: string): Promise<string> => cluster.sh('m1', script)
const write = (path: string, text: string) =>
  sh(`mkdir -p "$(dirname '${path}')"; cat > '${path}' <<'END'\n${text}\nEND`)
const untilPrints = (script: string, pattern: RegExp) =>
  until(() => sh(script), { what: `${script} prints ${pattern}`, is: (text) => pattern.test(text), timeoutMs: 40_000 })
const pidOf = (unit: string): string => `$(systemctl show --value -p MainPID '${unit}')`
const rightsOf = (unit: string): Promise<string> =>
  sh(
    `cd /proc/${pidOf(unit)}; grep -E '^(Uid|Gid|Groups|Cap|NoNewPrivs|Seccomp)' status; cat limits; dirname $(tail -1 cgroup)`,
  )

async function start(name: string, settings: string, check: string): Promise<void> {
  const fleet = `[X-Fleet]\nSticky=yes\nReadyTimeoutSec=30\nHealthIntervalSec=3\nHealthCheck=exec ${check}`
  await write(`${name}.service`, `[Service]\nExecStart=/bin/sleep infinity\n${settings}\n${fleet}`)
  await sh(`fleetctl start ${name}`)
}

const hardened = `ProtectSystem=strict CapabilityBoundingSet= NoNewPrivileges=yes ProtectHome=yes PrivateDevices=yes
  PrivateNetwork=yes PrivateIPC=yes PrivateTmp=yes SystemCallFilter=@system-service SystemCallFilter=~@privileged
  RestrictAddressFamilies=AF_UNIX RestrictNamespaces=yes MemoryDenyWriteExecute=yes LimitNOFILE=200 MemoryMax=20%
  IPAddressDeny=any IPAddressAllow=localhost StateDirectory=%p/%i RuntimeDirectory=%p ConfigurationDirectory=%p
  BindReadOnlyPaths=/srv/open:/mnt SetCredential=a:1 SetCredential=b:2 Environment=A=%d/a`.replace(/\s+/g, '\n')

it.each([
  ['static', 'User=app'],
  ['dynamic', 'DynamicUser=yes'],
])("a service with a %s user finds its own sandbox, with its drop-ins, in its check's shell", async (name, user) => {
  await write(`/etc/systemd/system/${name}@.service.d/hide.conf`, '[Service]\nInaccessiblePaths=/srv/%i')
  await start(`${name}@private`, `${user}\n${hardened}`, 'touch $STATE_DIRECTORY/a $RUNTIME_DIRECTORY/a')
  const [unit, check] = [`${name}@private.service`, `fleet-health-${name}*`]
  const attack = `root=/proc/${pidOf(check)}/root; id=$(stat -c %u:%g /proc/${pidOf(unit)})
    nsenter -t ${pidOf(unit)} -m -S \${id%:*} -G \${id#*:} sh -c "ls $root/srv; cat $root/srv/private/f; touch $root/srv/open/f && echo wrote; true"`
  expect(await sh(attack)).toBe('open\nprivate\n')
  expect(await rightsOf(check)).toBe(await rightsOf(unit))
  await sh(`fleetctl stop ${unit}`)
  await untilPrints(`find /run/systemd/system /run/fleet -name '${check}'`, /^$/)
})

it('the script of a check does not give root its capabilities back', async () => {
  await write('/var/lib/bare/check.sh', 'touch /etc/escaped; grep CapEff /proc/self/status > seen')
  const settings = 'CapabilityBoundingSet=\nProtectSystem=strict\nStateDirectory=bare\nWorkingDirectory=%S/bare'
  await start('bare', settings, 'sh ./check.sh')
  await sh('fleetctl stop bare')
  expect(await sh('find /etc -name escaped; cat /var/lib/bare/seen')).toMatch(/^CapEff:\s0+\n$/)
})

it('a check is refused while the files of its unit differ from what systemd has loaded', async () => {
  const dropIn = '/etc/systemd/system/edited.service.d/a.conf'
  await write(dropIn, '[Service]\nProtectHome=yes')
  await start('edited', '', 'true')
  await sh(`echo [Service] > ${dropIn}; kill -9 ${pidOf('fleet-health-edited*')}`)
  await untilPrints('fleetctl list-units --output json edited', /ProtectHome=.*systemctl daemon-reload/)
  await sh('systemctl daemon-reload')
  await untilPrints('fleetctl list-units --output json edited', /"ready": *true/)
})

it('a container client that the service can replace never runs as root', async () => {
  await write('/srv/open/docker', '#!/bin/sh\nid -un >> /srv/open/users; [ "$1" != run ] || exec sleep infinity')
  await write('/etc/systemd/system/box.service.d/user.conf', '[Service]\nUser=app')
  await write('box.service', '[Service]\nExecStart=/srv/open/docker run --restart=always --name box nginx')
  await sh(
    'chmod 777 /srv/open/docker; install -m 666 /dev/null /srv/open/users; fleetctl start box; fleetctl stop box',
  )
  expect(await sh('sort -u /srv/open/users')).toBe('app\n')
  expect(await sh('tail -1 /var/lib/fleet/containers/box.service')).toBe('docker\n')
})

it("SIGUSR1 prints fleetd's state and opens no inspector", async () => {
  await sh('systemctl kill --kill-whom=main -s USR1 fleetd')
  const log = await untilPrints('journalctl -u fleetd -o cat', /TargetStates|Debugger listening/)
  expect(await sh('ss -Hlnt sport 9229')).toBe('')
  expect(log).toContain('"edited.service":"launched"')
})

it('NODE_OPTIONS and signals during its start do not open fleetd, and it may dump no core', async () => {
  await write('/srv/open/preload.cjs', "require('fs').writeFileSync('/run/preloaded', '')")
  await sh(`systemctl set-environment NODE_OPTIONS='--inspect --require /srv/open/preload.cjs'
    systemctl restart fleetd`)
  expect(await sh('ss -Hlnt sport 9229; find /run -maxdepth 1 -name preloaded')).toBe('')
  expect(await sh(`cd /proc/${pidOf('fleetd')}; grep core limits; cat coredump_filter`)).toMatch(/ 0 +0 .*\n0+\n/)
  const signalled = await sh(`trap '' USR1; fleetd --help 2>&1 & while kill -USR1 $!; do sleep 0.005; done`)
  expect(signalled).toContain('fleetd')
  expect(signalled).not.toContain('Debugger listening')
})
