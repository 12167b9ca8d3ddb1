/** The check that every library's README test runs. */
import { readFile } from 'node:fs/promises'
import { format } from 'node:util'
import { expect, vi } from 'vitest'

/**
 * Runs an example beside the test and expects the README to contain its exact source and output.
 *
 * @param test the test's `import.meta.url`
 */
export async function expectReadmeExample(test: string, file = 'readme-example.ts'): Promise<void> {
  const read = (name: string): Promise<string> => readFile(new URL(name, test), 'utf8')
  const readme = await read('../README.md')
  const example = await read(file)
  expect(readme).toContain(`\`\`\`ts\n${example}\`\`\``)
  const printed: string[] = []
  const log = vi.spyOn(console, 'log').mockImplementation((...words: unknown[]) => {
    printed.push(`${format(...words)}\n`)
  })
  await import(new URL(file, test).href)
  log.mockRestore()
  expect(readme).toContain(`\`\`\`text\n${printed.join('')}\`\`\``)
}
