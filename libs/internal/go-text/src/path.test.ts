import { expect, it } from 'vitest'
import { cleanGoPath, renderGoRedirect } from './path.ts'

it.each([
  ['/', '/'],
  ['/a/b', '/a/b'],
  ['//a///b/', '/a/b/'],
  ['/a/./b/../c', '/a/c'],
  ['/../..', '/'],
  ['/a/..', '/'],
])('%s is clean as %s', (path, clean) => expect(cleanGoPath(path)).toBe(clean))

it('a redirect escapes its location for HTML', () =>
  expect(renderGoRedirect('/a?x=<">&\'')).toBe('<a href="/a?x=&lt;&#34;&gt;&amp;&#39;">Moved Permanently</a>.\n\n'))
