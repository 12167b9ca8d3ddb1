/** The package on one machine that has never seen the project. */
import { expect, it } from 'vitest'
import { readUnitState } from '../src/unit-on-machine.ts'
import { until } from '../src/until.ts'
import { openGuideLab } from './guide.ts'

it('one machine: install, start a unit, remove, purge', async () => {
  await using guideLab = await openGuideLab(1, ['0.1.0'])
  const { lab, type } = guideLab
  await type('m1', 'one:install')
  expect(await type('m1', 'one:start')).toMatch(/hello\.service\s.*active\s+running/)
  expect(await lab.run('m1', ['systemctl', 'is-system-running'])).toBe('running\n')
  expect(await guideLab.sh('m1', 'fleetctl token create --store')).toContain('fleetctl cluster join --store')
  expect(await lab.run('m1', ['dpkg', '--status', 'cluster'])).toContain('dbus-system-bus')

  const page = await guideLab.sh(
    'm1',
    `coproc { exec fleetctl console; }; read -r link <&"\${COPROC[0]}"
    /usr/lib/cluster/node/bin/node -e 'fetch(process.argv[1]).then((page) => page.text()).then(console.log)' "$link"
    cat "/proc/$COPROC_PID/cmdline"
    kill "$COPROC_PID"`,
  )
  expect(page).toContain('csp-nonce')
  // A Node from nodejs.org has its snapshot built in.
  const needsSnapshot = (await lab.run('m1', ['ls', '/usr/lib/cluster'])).includes('make-snapshot')
  expect(page.includes('--snapshot-blob=/usr/lib/cluster/snapshot/')).toBe(needsSnapshot)
  expect(await lab.run('m1', ['runuser', '-u', 'nobody', '--', 'kvctl', '--version'])).toContain('0.1.0')
  expect(await lab.run('m1', ['grep', '^@fontsource', '/usr/share/doc/cluster/copyright'])).toContain('OFL-1.1')

  await until(() => lab.exec('m1', ['test', '-s', '/var/cache/cluster/v8/main-fleetd.cjs.v8']), {
    what: "fleetd's code cache",
    timeoutMs: 60_000,
    is: ({ code }) => code === 0,
  })
  const withDamagedCaches = `find /usr/lib/cluster /var/cache/cluster -name '*.blob' -o -name '*.v8' | xargs truncate -s 999
    systemctl restart fleetd
    fleetctl list-units`
  expect(await guideLab.sh('m1', withDamagedCaches)).toContain('hello.service')

  const setup = await lab.run('m1', ['cat', '/usr/lib/cluster/setup'])
  await lab.run('m1', ['apt-get', 'remove', '-y', 'cluster'])
  expect(await lab.run('m1', ['find', '/run/systemd/system', '-name', 'hello.service'])).toBe('')
  expect(await readUnitState(lab, 'm1', 'hello.service')).toMatchObject({ activeState: 'inactive' })
  expect(await lab.run('m1', ['ls', '/etc/fleet'])).toBe('fleet.conf\n')
  expect((await lab.run('m1', ['ls', '/var/lib/fleet'])).split('\n')).toEqual(
    expect.arrayContaining(['store', 'trust']),
  )
  await lab.run('m1', ['apt-get', 'purge', '-y', 'cluster'])
  const places = ['/etc/fleet', '/etc/kvd', '/var/lib/kvd', '/var/lib/fleet', '/var/cache/cluster', '/usr/lib/cluster']
  expect((await lab.exec('m1', ['ls', '-d', ...places])).stdout).toBe('')

  // The files of adopted services were there before the package.
  await lab.run('m1', ['mkdir', '-p', '/var/lib/fleet/adopted', '/var/lib/fleet/store'])
  await lab.run('m1', ['sh', '-s', 'purge'], { input: setup })
  expect(await lab.run('m1', ['ls', '/var/lib/fleet'])).toBe('adopted\n')
})
