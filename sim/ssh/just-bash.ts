import { readFileSync } from 'node:fs'
import { createRequire, registerHooks } from 'node:module'
import { fileURLToPath } from 'node:url'

/** The release whose shortened names stand below; any other is loaded as it is. */
const PATCHED_RELEASE = '3.4.2'

/** Parts of a word that are text, or a variable by its plain name. */
const IS_PLAIN = `function isPlain(part) {
  if (part.type === 'DoubleQuoted') return part.parts.every(isPlain)
  if (part.type === 'ParameterExpansion') return !part.operation && /^\\w+$/.test(part.parameter)
  return part.type === 'Literal' || part.type === 'SingleQuoted'
}`

/**
 * By file, texts and what takes their place. None changes what a script does.
 * @see docs/decisions/0013-just-bash-patched.md
 */
const PATCHES: Readonly<Record<string, readonly (readonly [string, string])[]>> = {
  'index.js': [
    // Every command got a copy of its context that can be revoked, against commands of strangers.
    ['function ff(e,t){', '$&return{context:e,revoke(){}};'],
    // Every word was offered to some thirty expansions of arrays.
    ['async function Ic(e,t,n){', `${IS_PLAIN}$&`],
    ['let p=await Dp(e,r,a,c,u,n);', 'if(e.state.namerefs?.size||!r.every(isPlain)){$&'],
    ['if(w!==null)return Dc(e,w);', '$&}'],
  ],
  // Every `return` and `continue` noted where in the shell it was thrown.
  'chunks/chunk-EFORKKSH.js': [
    [
      'super(t),this.stdout=e',
      'const depth=Error.stackTraceLimit;Error.stackTraceLimit=0;$&,Error.stackTraceLimit=depth',
    ],
  ],
  // Every pattern was compiled for each use.
  'chunks/chunk-KVG5FR5F.js': [
    ['function P1(', 'const compiled=new Map;$&'],
    [
      'this._re2=_.compile(n,r)',
      'if(compiled.size>999)compiled.clear();compiled.set(r+" "+n,this._re2=compiled.get(r+" "+n)??_.compile(n,r))',
    ],
  ],
}

function patched(source: string, [text, replacement]: readonly [string, string]): string {
  if (source.split(text).length !== 2) throw new Error(`just-bash ${PATCHED_RELEASE} does not have this once: ${text}`)
  return source.replace(text, replacement)
}

async function load(): Promise<typeof import('just-bash')> {
  const folder = new URL('.', import.meta.resolve('just-bash')).href
  const { version } = JSON.parse(readFileSync(new URL('../../package.json', folder), 'utf8')) as { version: string }
  if (version !== PATCHED_RELEASE || process.env['SLIPWAY_PLAIN_BASH'] === '1') return import('just-bash')
  const hooks = registerHooks({
    load(url, context, next) {
      const patches = url.startsWith(folder) ? PATCHES[url.slice(folder.length)] : undefined
      if (patches === undefined) return next(url, context)
      return {
        format: 'module',
        shortCircuit: true,
        source: patches.reduce(patched, readFileSync(new URL(url), 'utf8')),
      }
    },
  })
  // In one go: no other module is loaded while the hook is there.
  try {
    return createRequire(import.meta.url)(fileURLToPath(`${folder}index.js`)) as typeof import('just-bash')
  } finally {
    hooks.deregister()
  }
}

export const { Bash, defineCommand, latin1FromBytes, parse, serialize, unsafeBytesFromLatin1 } = await load()
