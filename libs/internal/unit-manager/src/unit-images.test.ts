import { fileSetsDirectory, imageLoadCommand, readOptionsOrEmpty } from '@cluster/unit-file/internal'
import { expect, it } from 'vitest'
import { findUnitImages, providesOwnImages, pullMissingImage } from './unit-images.ts'

const service = (lines: string) => readOptionsOrEmpty(`[Service]\n${lines}\n`)

it.each([
  [`ExecStart=/usr/bin/docker run --rm -p \${PORT}:80 nginx:1`, ['nginx:1']],
  ['ExecStart=/usr/bin/podman run --pull newer shop/web:%i', ['shop/web:7']],
  [`Environment=A=1 "TAG=2"\nExecStart=/usr/bin/docker run shop/web:\${TAG}`, ['shop/web:2']],
  [`Environment=TAG=2\nEnvironmentFile=/etc/web\nExecStart=/usr/bin/docker run shop/web:\${TAG}`, []],
  ['User=web\nExecStart=/usr/bin/docker run shop/web', []],
  ['ProtectTomorrow=yes\nExecStart=/usr/bin/docker run shop/web', []],
  ['Restart=always\nMemoryMax=1G\nExecStart=/usr/bin/docker run shop/web', ['shop/web']],
  ['ExecStart=/usr/bin/docker run --pull=never shop/web', []],
])('finds the images of %j', (lines, images) => {
  expect(findUnitImages('web@7.service', service(lines)).map(({ image }) => image)).toEqual(images)
})

it.each([
  ['ExecStartPre=-/usr/bin/docker rm -f web', false],
  ['ExecStartPre=/usr/bin/docker build -t web /srv/web', true],
  ["ExecStartPre=+/bin/sh -c '…' CreateHostPath /srv/import", false],
  ['Environment=REGISTRY_AUTH_FILE=/etc/auth.json', true],
])('with %j, a unit may get its image by itself: %s', (line, expected) => {
  expect(providesOwnImages(service(`${line}\nExecStart=/usr/bin/docker run web`))).toBe(expected)
})

it.each(['podman run oci:', 'docker run localhost'])(
  'an image of "%s" from a file set is loaded ahead, and an update needs that to succeed',
  async (start) => {
    const directory = `${fileSetsDirectory}/${'a'.repeat(64)}/image`
    const load = imageLoadCommand(start.split(' ')[0] ?? '', directory)
    const options = service(`ExecStartPre=${load.join(' ')}\nExecStart=${start}${directory}`)
    expect(providesOwnImages(options)).toBe(false)
    const [image] = findUnitImages('web.service', options)
    const loading =
      image && pullMissingImage(image, async (argv) => (argv.join() === load.join() ? 'no space' : undefined))
    await expect(loading).rejects.toThrow('the image image/ cannot be loaded: no space')
  },
)
