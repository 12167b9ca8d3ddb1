/** Reads the keys of `--auth-token jwt`. A bundle of its own, because it brings jose. */
import { readFile } from 'node:fs/promises'
import { DaemonError } from '@cluster/daemon'
import { createJwtCodec } from '@cluster/kv-server/internal'
import type { JwtSettings } from './v3-config.ts'

export const openJwt = async ({ privateKeyFile, publicKeyFile, ...rest }: JwtSettings) =>
  createJwtCodec({ ...rest, privateKey: await readKey(privateKeyFile), publicKey: await readKey(publicKeyFile) })

const readKey = async (file: string | undefined): Promise<Buffer | undefined> =>
  file === undefined
    ? undefined
    : readFile(file).catch((cause: unknown) => {
        const hint = 'check the path in --auth-token, and that this user can read it'
        throw new DaemonError('daemon/bad-config', `${file} cannot be read`, { hint, cause })
      })
