import { createFakeRepository } from '@cluster/testing/support/backup-world'
import { describe } from 'vitest'
import { testRepositoryContract } from './repository-contract.ts'

describe('the fake repository', () =>
  testRepositoryContract(({ context }) => {
    const [fake, call] = [createFakeRepository(), context()]
    function withWrongPassword() {
      fake.fault = 'wrong-password'
      return call
    }
    return { repository: fake.port, call, withWrongPassword }
  }))
