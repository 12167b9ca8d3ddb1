import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { it } from 'vitest'

it('the example in the README runs and prints what the README says', () => expectReadmeExample(import.meta.url))
