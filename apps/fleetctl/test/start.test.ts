/** What start, load and submit make of units and files, with machines of ours. */
import { describe, expect, it } from 'vitest'
import { refusal } from './spy-client.ts'
import { first, fleetctlIn, type World, worldWith } from './world.ts'

const service = (exec: string, ...lines: string[]): string => `[Service]\nExecStart=${exec}\n${lines.join('\n')}\n`
const nowhere = service('/bin/sleep 1', '[X-Fleet]', 'MachineMetadata=gpu=yes')

const changes = ({ api }: World): readonly string[] =>
  api.requests.filter((request) => /^(PUT|ORDER|DELETE)/.test(request))

const seconds = (count: number): number => count * 1000

describe('start ends when the job has ended, with what systemd says', () => {
  it.each([
    ['a service that runs', service('/bin/sleep 1'), 0, ''],
    ['a oneshot', service('/bin/true', 'Type=oneshot'), 0, 'a.service is done: it ran on m1 and ended with success\n'],
    [
      'a condition that is not met',
      `[Unit]\nConditionPathExists=/nonexistent\n${service('/bin/sleep 1')}`,
      0,
      'a.service on m1: it was skipped: its condition is not met on this machine: ' +
        'ConditionPathExists=/nonexistent\n  a.service:2: ConditionPathExists=/nonexistent\n',
    ],
    [
      'a service that dies in its first moments fails the start, with its exit code',
      `# comments count here\n${service('/bin/dies')}`,
      1,
      'a.service failed on m1: /bin/dies exited with status 7\n' +
        '  a.service:3: ExecStart=/bin/dies\n' +
        '  last lines of its log:\n' +
        '    no configuration\n',
    ],
    [
      'a unit that its machine cannot load',
      '[Unit]\nDescription=x\n',
      1,
      'a.service failed on m1: systemd refuses the unit file: ' +
        'Service has no ExecStart=, ExecStop=, or SuccessAction=\n' +
        '  give [Service] an ExecStart= with the path of the program\n',
    ],
    [
      'a service that starts over and over',
      service('/bin/dies', 'Restart=always'),
      1,
      expect.stringContaining('a.service failed on'),
    ],
  ])('%s', async (_, text, exit, stderr) => {
    const world = await worldWith({ 'a.service': text })
    expect(await fleetctlIn(world, ['start', 'a'])).toMatchObject({ exit, stderr })
  })

  it('a oneshot that fails after it has begun', async () => {
    const world = await worldWith({ 'a.service': service('/bin/dies', 'Type=oneshot') })
    world.cluster.machine(first).systemd.slowStart('a.service')
    expect(await fleetctlIn(world, ['start', 'a'])).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('exited with status 7'),
    })
  })

  it('a unit that is still getting ready is waited for, for as long as --block-attempts says', async () => {
    const world = await worldWith({ 'a.service': service('/bin/slow') })
    world.cluster.machine(first).systemd.slowStart('a.service')
    expect(await fleetctlIn(world, ['start', 'a'], { interruptAfterMs: seconds(60) })).toMatchObject({ exit: 130 })
    expect(await fleetctlIn(world, ['start', '--block-attempts=2', 'a'])).toMatchObject({
      exit: 1,
      elapsedMs: seconds(4),
      stderr: 'a.service is not up after 4 s; its machine keeps trying: systemd says activating (start)\n',
    })
  })

  it('of a global unit waits for every machine that it is for, and says a reason once', async () => {
    const world = await worldWith({ 'g.service': service('/bin/dies', '[X-Fleet]', 'Global=true') })
    const { exit, stdout, stderr } = await fleetctlIn(world, ['start', 'g'])
    expect([exit, stdout]).toEqual([1, 'Unit g.service \nTriggered global unit g.service start\n'])
    expect(stderr).toContain('g.service failed on m1 and 2 more machines: /bin/dies exited')
    expect(stderr.match(/status 7/g)).toHaveLength(1)
  })

  it('tells of the others when one of several fails', async () => {
    const world = await worldWith({ 'a.service': service('/bin/dies'), 'b.service': service('/bin/sleep 1') })
    const { exit, stdout } = await fleetctlIn(world, ['start', 'a', 'b'])
    expect([exit, stdout]).toEqual([1, expect.stringContaining('Unit b.service launched on')])
  })

  it('says each thing once', async () => {
    const world = await worldWith({ 'a.service': service('/bin/sleep 1') })
    expect(await fleetctlIn(world, ['start', '--no-block', 'a'])).toMatchObject({
      stdout: 'Unit a.service inactive\nTriggered unit a.service start\n',
      stderr: '',
    })
    await fleetctlIn(world, ['start', 'a'])
    const { stdout } = await fleetctlIn(world, ['restart', 'a'])
    expect(stdout.match(/launched on/g)).toHaveLength(1)
    expect((await fleetctlIn(world, ['stop', '--no-block', 'a'])).stderr).toBe('')
  })

  it('has the reason in its JSON', async () => {
    const world = await worldWith({ 'a.service': service('/bin/dies') })
    const { stdout } = await fleetctlIn(world, ['start', 'a', '--output', 'json'])
    expect(JSON.parse(stdout)).toMatchObject([{ action: 'failed', reason: '/bin/dies exited with status 7' }])
  })
})

describe('a unit that no machine can run', () => {
  it.each([[['start', 'gpu']], [['load', 'gpu']], [['start', '--block-attempts=99', 'gpu']]])(
    '%j tells why within a second instead of counting them, and what would help',
    async (argv) => {
      const world = await worldWith({ 'gpu.service': nowhere })
      const { exit, stderr, elapsedMs } = await fleetctlIn(world, argv)
      expect(exit).toBe(1)
      expect(elapsedMs).toBeLessThan(seconds(1))
      expect(stderr).toContain('3 machines: metadata gpu=yes is required, the machine has no gpu\n')
      expect(stderr).toContain('gpu.service:4: MachineMetadata=gpu=yes')
      expect(stderr).toContain('one more machine with gpu=yes')
    },
  )

  it('is told again by the next start, and with --no-block not waited for', async () => {
    const world = await worldWith({ 'gpu.service': nowhere })
    expect(await fleetctlIn(world, ['start', '--no-block', 'gpu'])).toMatchObject({ exit: 0, elapsedMs: 0, stderr: '' })
    expect(await fleetctlIn(world, ['start', 'gpu'])).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('gpu.service: waits, 0 of 3 machines can run it'),
    })
  })

  it('that is global is not a failure, although no machine fits', async () => {
    const world = await worldWith({ 'gpu.service': `${nowhere}Global=true\n` })
    expect(await fleetctlIn(world, ['start', 'gpu'])).toMatchObject({
      exit: 0,
      stderr: expect.stringContaining('gpu.service: global, on 0 of 3 machines'),
    })
  })
})

describe('a unit whose target state is launched already', () => {
  it('is started again when it has failed', async () => {
    const world = await worldWith({ 'a.service': service('/bin/dies') })
    await fleetctlIn(world, ['start', 'a'])
    world.api.requests.length = 0
    const { exit, stderr } = await fleetctlIn(world, ['start', 'a'])
    expect(changes(world)).toEqual(['ORDER a.service start'])
    expect([exit, stderr]).toEqual([1, expect.stringContaining('a.service failed on')])
  })

  it('that its machine still cannot load fails again, though it takes no order', async () => {
    const world = await worldWith({ 'a.service': '[Unit]\nDescription=x\n' })
    await fleetctlIn(world, ['start', 'a'])
    const { exit, stderr } = await fleetctlIn(world, ['start', 'a'], { interruptAfterMs: seconds(60) })
    expect([exit, stderr]).toEqual([1, expect.stringContaining('a.service failed on')])
  })

  it('runs as before when its machine refuses the new text: that is a failure', async () => {
    const world = await worldWith({ 'a.service': service('/bin/v1') })
    await fleetctlIn(world, ['start', 'a'])
    world.files.set('a.service', service("/bin/sh -c 'v2"))
    const { exit, stderr } = await fleetctlIn(world, ['start', '--replace', 'a'])
    expect([exit, stderr]).toEqual([
      1,
      'a.service runs as before on m1: systemd refuses the unit file: Unbalanced quoting: ' +
        `"/bin/sh -c 'v2"\n  a.service:2: ExecStart=/bin/sh -c 'v2\n  close the quotes\n`,
    ])
  })

  it('is started again when it is done', async () => {
    const world = await worldWith({ 'a.service': service('/bin/true', 'Type=oneshot') })
    await fleetctlIn(world, ['start', 'a'])
    world.api.requests.length = 0
    expect((await fleetctlIn(world, ['start', 'a'])).exit).toBe(0)
    expect(changes(world)).toEqual(['ORDER a.service start'])
  })

  it("fails with the daemon's message when the daemon refuses the order", async () => {
    const world = await worldWith({ 'a.service': service('/bin/dies') })
    await fleetctlIn(world, ['start', 'a'])
    world.api.failWith = (request) =>
      request.startsWith('ORDER') ? refusal(409, 'machine m1, which has a.service, is lost') : undefined
    expect(await fleetctlIn(world, ['start', 'a'])).toMatchObject({
      exit: 1,
      stderr: 'Unable to start unit a.service: machine m1, which has a.service, is lost\n',
    })
  })

  it('is left alone when it runs, and said so', async () => {
    const world = await worldWith({ 'a.service': service('/bin/sleep 1') })
    await fleetctlIn(world, ['start', 'a'])
    world.api.requests.length = 0
    expect(await fleetctlIn(world, ['start', 'a'])).toMatchObject({
      exit: 0,
      stdout: '',
      stderr: 'a.service runs already on m1\n',
    })
    expect(changes(world)).toEqual([])
  })

  it('is waited for when it is just starting', async () => {
    const world = await worldWith({ 'a.service': service('/bin/sleep 1') })
    await fleetctlIn(world, ['start', '--no-block', 'a'])
    expect(await fleetctlIn(world, ['start', 'a'])).toMatchObject({
      exit: 0,
      stdout: 'Unit a.service launched on 1a000000.../10.77.0.11\n',
    })
  })

  it('goes on running when it is loaded', async () => {
    const world = await worldWith({ 'a.service': service('/bin/sleep 1') })
    await fleetctlIn(world, ['start', 'a'])
    world.api.requests.length = 0
    const { exit, stderr } = await fleetctlIn(world, ['load', 'a'])
    expect([exit, changes(world)]).toEqual([0, []])
    expect(stderr).toContain('keeps running; to stop it: fleetctl stop a.service')
  })
})

describe('files', () => {
  it('--replace of an instance takes the new text of the template', async () => {
    const world = await worldWith({ 'app@.service': service('/bin/v1') })
    await fleetctlIn(world, ['submit', 'app@.service'])
    await fleetctlIn(world, ['start', 'app@1'])
    world.files.set('app@.service', service('/bin/v2'))
    expect(await fleetctlIn(world, ['start', '--replace', 'app@1', 'app@2'])).toMatchObject({
      exit: 0,
      stderr: expect.stringContaining('fleetctl submit --replace app@.service'),
    })
    for (const unit of ['app@1', 'app@2']) {
      expect((await fleetctlIn(world, ['cat', unit])).stdout).toContain('ExecStart=/bin/v2')
    }
    expect((await fleetctlIn(world, ['cat', 'app@'])).stdout).toContain('ExecStart=/bin/v1')
  })

  it.each([
    ['by argument', ['a/app.service', 'b/app.service']],
    ['by pattern', ['*/app.service']],
  ])('two different files of one name are refused, given %s', async (_, args) => {
    const world = await worldWith({ 'a/app.service': service('/bin/a'), 'b/app.service': service('/bin/b') })
    const { exit, stderr } = await fleetctlIn(world, ['submit', ...args])
    expect([exit, changes(world)]).toEqual([1, []])
    expect(stderr).toContain('different content: a/app.service, b/app.service\n')
  })

  it('two files that say the same are one unit', async () => {
    const world = await worldWith({
      'a/app.service': service('/bin/a'),
      'b/app.service': `# copy\n${service('/bin/a')}`,
    })
    expect((await fleetctlIn(world, ['submit', 'a/app.service', 'b/app.service'])).exit).toBe(0)
    expect(changes(world)).toHaveLength(1)
  })

  it('drop-ins beside a unit are merged before it is sent, [X-Fleet] included', async () => {
    const world = await worldWith({
      'u/app.service': '[Unit]\nDescription=app\n[Service]\nRestart=always\n',
      'u/app.service.d/20-place.conf': '[X-Fleet]\nMachineMetadata=disk=ssd\n',
      'u/app.service.d/10-run.conf': '[Service]\nExecStart=/bin/sleep 1\n',
      'u/app.service.d/30-off.conf.bak': '[Service]\nExecStart=/bin/no\n',
    })
    expect(await fleetctlIn(world, ['start', 'u/app.service'])).toMatchObject({
      exit: 0,
      stderr: 'Unit app.service is sent together with u/app.service.d/10-run.conf, u/app.service.d/20-place.conf\n',
    })
    expect((await fleetctlIn(world, ['cat', 'app'])).stdout).toBe(
      '[Unit]\nDescription=app\n\n[Service]\nRestart=always\nExecStart=/bin/sleep 1\n\n' +
        '[X-Fleet]\nMachineMetadata=disk=ssd\n',
    )
    expect((await fleetctlIn(world, ['submit', 'u/app.service'])).stderr).toBe('')
  })

  it('an instance has those of its template and its own, a replacement sees that one changed', async () => {
    const world = await worldWith({
      'web@.service': service('/bin/sleep 1'),
      'web@.service.d/all.conf': '[Service]\nRestart=always\n',
      'web@1.service.d/one.conf': '[Service]\nNice=5\n',
    })
    await fleetctlIn(world, ['submit', 'web@.service', 'web@1', 'web@2'])
    const text = async (unit: string) => (await fleetctlIn(world, ['cat', unit])).stdout
    expect(await text('web@1')).toBe('[Service]\nExecStart=/bin/sleep 1\nRestart=always\nNice=5\n')
    expect(await text('web@2')).toBe('[Service]\nExecStart=/bin/sleep 1\nRestart=always\n')
    world.files.set('web@1.service.d/one.conf', '[Service]\nNice=9\n')
    await fleetctlIn(world, ['submit', '--replace', 'web@1'])
    expect(await text('web@1')).toContain('Nice=9')
  })

  it('a drop-in that cannot be read is named', async () => {
    const world = await worldWith({ 'a.service': service('/bin/true'), 'a.service.d/x.conf': '[Service\n' })
    expect((await fleetctlIn(world, ['submit', 'a'])).stderr).toContain('Unit(a.service.d/x.conf) from file')
  })

  it('a unit that is nowhere is named as a unit, with those that may have been meant', async () => {
    const world = await worldWith({ 'some/plain.service': service('/bin/true') })
    expect((await fleetctlIn(world, ['submit', 'some/plane.service'])).stderr).toBe(
      'Error creating units: unable to find Unit(plane.service) in Registry or on filesystem\nDid you mean plain.service?\n',
    )
    expect((await fleetctlIn(world, ['start', 'some/plain.servce'])).stderr).toContain('Did you mean plain.service?')
  })

  it('that no cluster runs are refused by their type', async () => {
    const world = await worldWith({ 'my.target': '[Unit]\nDescription=x\n' })
    expect((await fleetctlIn(world, ['start', 'my.target'])).stderr).toContain('runs no units of type target')
  })

  it('a pattern that matches no file starts the matching stored units, except templates', async () => {
    const world = await worldWith({ 'web@.service': service('/bin/sleep 1') })
    await fleetctlIn(world, ['submit', 'web@.service', 'web@1', 'web@2'])
    world.files.clear()
    expect(await fleetctlIn(world, ['start', 'web*'])).toMatchObject({
      exit: 0,
      stdout: expect.stringMatching(/^Unit web@1.service launched on .*\nUnit web@2.service launched on .*\n$/),
    })
  })

  it('that were not replaced are a failure, and the command that replaces them is named', async () => {
    const world = await worldWith({ 'a.service': service('/bin/sleep 1') })
    await fleetctlIn(world, ['start', 'a'])
    world.files.set('a.service', service('/bin/sleep 2'))
    expect(await fleetctlIn(world, ['submit', '--replace', 'a'])).toMatchObject({
      exit: 1,
      stderr: expect.stringContaining('use the appropriate command: fleetctl start --replace a.service'),
    })
  })
})
