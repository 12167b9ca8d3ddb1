// Loads bundles through V8's code cache (docs/decisions/050-start-up-caches.md). The package puts this text into each
// starter. Unlike Node's compile cache, this one is saved after the bundle has run, so it has the functions that ran.
'use strict'

/** The folder of this user's caches, if no other user can change it or a directory above it. */
function openCacheFolder() {
  const { lstatSync, mkdirSync, realpathSync } = require('node:fs')
  const { dirname, join } = require('node:path')
  const user = process.geteuid()
  const isSafe = (path) => {
    const { uid, mode } = lstatSync(path)
    const isShared = (mode & 0o022) !== 0 && (mode & 0o1000) === 0
    return (uid === 0 || uid === user) && !isShared && (path === '/' || isSafe(dirname(path)))
  }
  const wanted = join(user === 0 ? '/var/cache' : join(process.env.HOME, '.cache'), 'cluster/v8')
  mkdirSync(wanted, { recursive: true, mode: 0o700 })
  const folder = realpathSync(wanted)
  return isSafe(folder) && (lstatSync(folder).mode & 0o077) === 0 ? folder : undefined
}

/**
 * Runs the bundle `entry` of this folder. Caches that are missing or do not fit are written `saveAfterMs` after the first
 * of their bundles was loaded, or else, with `savesAtExit`, when the program ends. Later starts add their functions in the
 * same way, until a cache has those of `startsMax` starts.
 */
function loadCached(entry, { saveAfterMs, savesAtExit, startsMax }) {
  const fs = require('node:fs')
  const { Script } = require('node:vm')
  const { crc32 } = require('node:zlib')
  /** No failure of the cache may keep a program from running. */
  const attempt = (action) => {
    try {
      return action()
    } catch {
      return undefined
    }
  }
  const folder = attempt(openCacheFolder)
  if (folder === undefined || crc32 === undefined) return require(entry)

  const changedAt = (path) => attempt(() => fs.statSync(path).mtimeMs)
  const unsaved = new Map()
  function saveAll(write) {
    for (const [path, { script, sourceSum, starts, seen }] of unsaved) {
      // Threads share a bundle. One that blocks, such as that of the log, gets here only at its end, and has run little.
      if (changedAt(path) !== seen) continue
      attempt(() => {
        const file = Buffer.concat([Buffer.alloc(8), script.createCachedData()])
        file.writeUInt32LE(starts + 1, 4)
        file.writeUInt32LE(crc32(file.subarray(4), sourceSum))
        write(path, file)
      })
    }
    unsaved.clear()
  }
  // Flushed at once, so that the kernel does not write the file back later, when the machine is idle.
  const writeInBackground = (path, content) => fs.writeFile(path, content, { flush: true }, () => undefined)
  function saveLater(path, compiled) {
    if (unsaved.size === 0) setTimeout(() => saveAll(writeInBackground), saveAfterMs).unref()
    unsaved.set(path, { ...compiled, seen: changedAt(path) })
  }
  if (savesAtExit) process.on('exit', () => saveAll(fs.writeFileSync))

  // V8 checks its version, its flags and the length of the source. It checks neither the source nor the cache for
  // changes, so a file begins with a checksum of both. That also makes it safe to write a file in place. The
  // number of its starts follows, and then V8's data.
  function compile(id) {
    const [filename, path] = [__dirname + id.slice(1), `${folder}${id.slice(1)}.v8`]
    const [start, end] = ['(function (exports, require, module, __filename, __dirname) {', '\n})']
    const source = Buffer.concat([Buffer.from(start), fs.readFileSync(filename), Buffer.from(end)])
    if (source.toString('latin1', start.length, start.length + 2) === '#!') source.write('//', start.length)
    const sourceSum = crc32(source, crc32(`${process.version} ${process.arch}`))
    const cache = attempt(() => {
      const file = fs.readFileSync(path)
      const isIntact = file.readUInt32LE() === crc32(file.subarray(4), sourceSum)
      return isIntact ? { starts: file.readUInt32LE(4), data: file.subarray(8) } : undefined
    })
    const script = new Script(source.toString(), { filename, cachedData: cache?.data })
    const starts = cache === undefined || script.cachedDataRejected ? 0 : cache.starts
    if (starts < startsMax) saveLater(path, { script, sourceSum, starts })
    return { filename, run: script.runInThisContext() }
  }

  const modules = new Map()
  function requireBundle(id) {
    if (!/^\.\/[\w.-]+\.cjs$/.test(id)) return require(id)
    if (modules.has(id)) return modules.get(id).exports
    const { filename, run } = compile(id)
    const module = { exports: {} }
    modules.set(id, module)
    try {
      run.call(module.exports, module.exports, requireBundle, module, filename, __dirname)
    } catch (error) {
      modules.delete(id)
      throw error
    }
    return module.exports
  }
  return Object.assign(requireBundle, require)(entry)
}

module.exports = loadCached
