import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it } from 'vitest'

it.each(['readme-example.ts', 'readme-rules-example.ts'])('%s runs and prints what the README says', (file) =>
  expectReadmeExample(import.meta.url, file),
)
