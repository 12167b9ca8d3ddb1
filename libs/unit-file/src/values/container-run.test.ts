import { expect, it } from 'vitest'
import { containerRunOptionValue, findContainerRunCommands } from './container-run.ts'

it.each([
  ['/usr/bin/docker run --rm --name web -p 80:80 nginx', ['web']],
  ['-/usr/bin/docker run -rm -name web nginx', ['web']],
  ['/usr/bin/docker run -p80:80 -e A=1 --env="B=a b" -dit --name=web%i busybox find / -name x', ['web%i']],
  [`/usr/bin/bash -c "/usr/bin/docker run --privileged --name agent -h \`hostname\` datadog"`, ['agent']],
  ['/bin/sh -c "docker pull x; exec docker run --name a x" ; podman container run --name b y', ['a', 'b']],
  ['/usr/bin/docker run busybox sh -c "ls --name x"', [undefined]],
  ['/usr/bin/docker stop web', []],
  ['/usr/bin/docker pull nginx ; /opt/app run --name web', []],
  ['/usr/bin/docker run --name', [undefined]],
  ['"', []],
])('the containers of %s are %j', (value, names) => {
  expect(findContainerRunCommands(value).map((run) => containerRunOptionValue(run, 'name'))).toEqual(names)
})

it('the image is the first word that is neither an option nor its value', () =>
  expect(
    findContainerRunCommands('/usr/bin/docker run -p 80:80 --name web nginx:1 -g x').map(({ image }) => image),
  ).toEqual(['nginx:1']))

it('a flag without a value does not hide the image or the next option', () => {
  const flags =
    `--rm --detach --interactive --tty --init --privileged --read-only --no-healthcheck --sig-proxy --replace
    --quiet --oom-kill-disable --publish-all --tls-verify --rmi --rootfs --env-host --http-proxy --no-hosts --no-hostname
    --passwd --read-only-tmpfs --unsetenv-all --disable-content-trust --use-api-socket -d -i -t -P -q -dit`.split(/\s+/)
  const imageAfter = (flag: string) => findContainerRunCommands(`podman run ${flag} --name db db:1 serve`)[0]?.image
  expect(flags.filter((flag) => imageAfter(flag) !== 'db:1')).toEqual([])
})
