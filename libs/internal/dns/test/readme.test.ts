import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it } from 'vitest'

it('the example runs and prints what the README says', () => expectReadmeExample(import.meta.url))
