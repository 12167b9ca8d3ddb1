import { it } from 'vitest'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'

it('the example runs and prints what the README says', () => expectReadmeExample(import.meta.url))
