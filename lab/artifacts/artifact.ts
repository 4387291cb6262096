import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lock } from '../lock.ts'

/** Something that a site has at hand: built once from its source, then kept. */
export interface Supply {
  readonly name: string
  readonly version: string
  /** Where its source is our own: changes with it, so that another one is built. */
  readonly revision?: string
  /** What its build reads. */
  readonly needs?: readonly Supply[]
  /**
   * Fills an empty folder.
   * @param folderOf - Where something that it needs lies.
   */
  build(folder: string, folderOf: (needed: Supply) => string): Promise<void>
}

/** What happened, or is the matter, with one supply. */
export interface SupplyState {
  readonly supply: Supply
  readonly folder: string
  readonly state: 'there' | 'missing' | 'refused'
  /** For a refused one: what the registry answered. */
  readonly why?: string
}

/** A registry does not have it, or will not give it: nothing that trying again would change. */
const REFUSED = /403 Forbidden|404 Not Found|410 Gone|not available|unknown revision|unknown to the checksum database/

export function supplyId({ name, version, revision }: Supply): string {
  return [name, version, ...(revision === undefined ? [] : [revision])].join('-')
}

/** @param kept - Where the lab keeps what it can make again. */
export function supplyFolder(kept: string, supply: Supply): string {
  return join(kept, 'supplies', supplyId(supply))
}

export function supplyStates(kept: string, supplies: readonly Supply[]): readonly SupplyState[] {
  return supplies.map((supply) => {
    const folder = supplyFolder(kept, supply)
    if (existsSync(folder)) return { supply, folder, state: 'there' }
    const note = `${folder}.refused`
    if (existsSync(note)) return { supply, folder, state: 'refused', why: readFileSync(note, 'utf8') }
    return { supply, folder, state: 'missing' }
  })
}

/**
 * Builds what is missing, one after another, each with what it needs before it. A build that ends early leaves nothing
 * that counts as built; two that want the same at once wait for each other.
 * @param report - Gets a line before and after each build.
 * @returns All of them; the refused ones say why.
 * @throws Error of the first build that fails for any other reason.
 */
export async function ensureSupplies(
  kept: string,
  supplies: readonly Supply[],
  report: (line: string) => void = () => undefined,
): Promise<readonly SupplyState[]> {
  for (const supply of inOrder(supplies)) await ensure(kept, supply, report)
  return supplyStates(kept, supplies)
}

async function ensure(kept: string, supply: Supply, report: (line: string) => void): Promise<void> {
  const folder = supplyFolder(kept, supply)
  if (existsSync(folder)) return
  mkdirSync(join(kept, 'supplies'), { recursive: true })
  await using _ = await lock(`${folder}.lock`)
  if (existsSync(folder)) return
  const lacking = supplyStates(kept, supply.needs ?? []).find(({ state }) => state !== 'there')
  const making = `${folder}.making`
  rmSync(making, { recursive: true, force: true })
  const start = performance.now()
  report(`${supplyId(supply)}: building`)
  try {
    if (lacking !== undefined) throw new Error(`needs ${supplyId(lacking.supply)}: ${lacking.why ?? lacking.state}`)
    mkdirSync(making)
    await supply.build(making, (needed) => supplyFolder(kept, needed))
    renameSync(making, folder)
    rmSync(`${folder}.refused`, { force: true })
    report(`${supplyId(supply)}: built in ${Math.round((performance.now() - start) / 1000)} s`)
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error)
    if (!REFUSED.test(why)) throw new Error(`${supplyId(supply)}: ${why}`, { cause: error })
    writeFileSync(`${folder}.refused`, why)
    report(`${supplyId(supply)}: refused: ${why}`)
  } finally {
    rmSync(making, { recursive: true, force: true })
  }
}

/** Each once, behind what it needs. */
export function inOrder(supplies: readonly Supply[]): readonly Supply[] {
  const order = new Map<string, Supply>()
  const add = (supply: Supply): void => {
    for (const needed of supply.needs ?? []) add(needed)
    order.set(supplyId(supply), supply)
  }
  for (const supply of supplies) add(supply)
  return [...order.values()]
}

/** Names of folders that no supply of this lab has: earlier versions. */
export function leftOver(kept: string, supplies: readonly Supply[]): readonly string[] {
  const known = new Set(inOrder(supplies).map(supplyId))
  const folder = join(kept, 'supplies')
  if (!existsSync(folder)) return []
  return readdirSync(folder).filter((name) => !known.has(name.replace(/\.(lock|refused|making)$/, '')))
}
