import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createImagePuller } from './pull-images.ts'

it('containers: pulls each missing image once, when its unit is loaded', async () => {
  const asked: string[] = []
  const pull = createImagePuller(
    silentLogger,
    (unit) => unit === 'confined.service',
    async (argv) => {
      asked.push(argv.slice(1).join(' '))
      return argv.join(' ').endsWith('inspect new') ? 'no such image' : undefined
    },
  )
  const run = (image: string): string => `ExecStart=/usr/bin/docker run --rm ${image}\n`
  pull('confined.service', `[Service]\n${run('own')}`)
  pull(
    'a@1.service',
    `[Service]\n${run('there')}${run('new')}${run('new')}${run('at-%H')}ExecStart=/bin/true\n${run('last')}`,
  )
  await expect.poll(() => asked).toContain('image inspect last')
  expect(asked).toEqual(['image inspect there', 'image inspect new', 'pull -q new', 'image inspect last'])
})
