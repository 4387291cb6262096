import { type Fields, isRecord, textAt } from '../../../core/base/records.ts'
import { appTemplateClaimNames } from './app-template.ts'
import { isSameJson, mergePatch } from '../../../core/gitops/documents.ts'
import type { ChartUse } from '../model.ts'

/**
 * Why a change to a chart's installation may delete its volume claims: a clause without final punctuation. Charts are
 * not rendered, so this goes by the names that they conventionally give their values. It quotes keys, never values.
 */
export function chartRisk(before: ChartUse, after: ChartUse): string | undefined {
  const fields = (['chart', 'releaseName', 'namespace'] as const).filter((field) => before[field] !== after[field])
  const { keys, renamedClaim }: ValuesRisk =
    fields.length > 0 || isSameJson(before.values, after.values) ? { keys: fields } : valuesRisk(before, after)
  if (keys.length === 0)
    return (
      renamedClaim &&
      `the claim of \`${renamedClaim}\` gets another name, which deletes it unless \`forceRename\` keeps the current one`
    )
  const shown = keys.slice(0, MAX_SHOWN_KEYS).map((key) => `\`${key}\``)
  if (keys.length > shown.length) shown.push(`${keys.length - shown.length} more`)
  return `its ${shown.join(' and ')} ${keys.length === 1 ? 'changes' : 'change'}, which can delete its volume claims`
}

const MAX_SHOWN_KEYS = 5

/** What changes about a chart's installation and cannot be judged: one sentence each, without final punctuation. */
export function chartNotes(before: ChartUse, after: ChartUse): readonly string[] {
  const differing = (one: ChartUse, other: ChartUse): readonly string[] =>
    one.unread.filter((source) => !other.unread.some((same) => isSameJson(source, same))).map(({ name }) => name)
  const notes = [...new Set([...differing(before, after), ...differing(after, before)])].map((name) => {
    const isFaulty = [...before.unread, ...after.unread].some((one) => one.name === name && one.fault !== undefined)
    const why = isFaulty ? 'may be invalid' : 'are encrypted or not in Git'
    return `The values of \`${after.releaseName}\` in \`${name}\` ${why}, so they are not compared`
  })
  if (before.chart !== after.chart || before.origin === after.origin) return notes
  return [
    ...notes,
    `The chart of \`${after.releaseName}\` comes from another repository, and is assumed to be the same`,
  ]
}

export const mergedValues = (layers: readonly unknown[]): Fields => layers.filter(isRecord).reduce(mergePatch, {})

/** A part of the values that can stand for a volume claim. */
interface Storage {
  /** `default`: the chart decides. `none`: it is off, or the volume is not the chart's own. */
  readonly state: 'claim' | 'default' | 'none'
  /** The key that decides the state. */
  readonly key: string
  /** The settings that name the claim. */
  readonly name: string
  readonly retained: boolean
  /** If this part is new, it adds a volume and overrides none of the chart's. */
  readonly additional: boolean
}

const STORAGE_KEY = /(?:persistence|persistent(?:volume(?:claim)?s?|storage)?|pvcs?|storage|volumeclaims?)$/i
/** Subcharts that bring a claim unless they are turned off. */
const DATABASE_KEY = /^(?:postgres(?:ql)?(?:-ha)?|mariadb(?:-galera)?|mysql|mongodb|redis|valkey|minio|elasticsearch)$/i
const EXISTING_CLAIM_KEY = /^existing(?:Volume|PersistentVolume)?(?:Claim|Pvc)(?:Name)?$/i
const OTHER_VOLUME_TYPE = /^(?:emptyDir|hostPath|nfs|configMap|secret|custom|image)$/i
const VOLUME_SETTINGS = ['enabled', 'size', 'accessMode', 'type', 'existingClaim']
/** Claims in a list are told apart by name, which is a value and must not be shown. */
const LIST_ITEM = /\[.*/s

const requestsStorage = (item: Fields): boolean =>
  ['size', 'storage', 'accessMode', 'accessModes'].some((name) => name in item)

/** Helm reads YAML 1.1, in which `no` and `off` are false. */
const isOff = (value: unknown): boolean => /^(?:false|no?|off|0)$/i.test(textAt(value))
const isOn = (value: unknown): boolean => /^(?:true|y(?:es)?|on|1)$/i.test(textAt(value))
/** Re-encrypting changes the ciphertext of an unchanged value. */
const plain = (value: unknown): string => textAt(value).replace(/^ENC\[.*/s, 'ENC')

interface Settings {
  readonly storage: Map<string, Storage>
  /** `nameOverride` and `fullnameOverride` by their path. */
  readonly names: Map<string, string>
  /** The paths that have `enabled: false`. */
  readonly disabled: string[]
}

function settingsOf(values: Fields, listsVolumes: boolean): Settings {
  const settings: Settings = { storage: new Map(), names: new Map(), disabled: [] }
  const visit = (value: unknown, path: string, key: string, parent: string): void => {
    if (/^(?:full)?nameOverride$/.test(key) && plain(value) !== '') settings.names.set(path, plain(value))
    const isSwitch = /persist|pvc/i.test(key) && (isOn(value) || isOff(value))
    if (isSwitch && (STORAGE_KEY.test(key) || /enabled$/i.test(key)))
      settings.storage.set(path, { ...storageOf({ enabled: value }, path, false, false), key: path })
    if (Array.isArray(value) && STORAGE_KEY.test(key))
      for (const item of value.filter(isRecord).filter(requestsStorage)) {
        const itemPath = `${path}[${plain(item['name'])}]`
        settings.storage.set(itemPath, storageOf(item, itemPath, true, true))
      }
    if (!isRecord(value)) return
    if (isOff(value['enabled'])) settings.disabled.push(path)
    const isEntry = /^persist/i.test(parent) && VOLUME_SETTINGS.some((name) => name in value)
    const isSection = STORAGE_KEY.test(key) || Object.keys(value).some((name) => EXISTING_CLAIM_KEY.test(name))
    if (DATABASE_KEY.test(key) && !isEntry)
      settings.storage.set(path, storageOf({ enabled: value['enabled'] }, path, false, false))
    else if (isEntry || isSection) settings.storage.set(path, storageOf(value, path, isEntry, listsVolumes))
    for (const [name, child] of Object.entries(value)) visit(child, `${path}.${name}`, name, key)
  }
  visit(values, 'values', '', '')
  return settings
}

/** @param isEntry - It is one of several volumes below `persistence`. */
function storageOf(value: Fields, path: string, isEntry: boolean, listsVolumes: boolean): Storage {
  const existing = Object.keys(value).find((key) => EXISTING_CLAIM_KEY.test(key) && plain(value[key]) !== '')
  const off = ['enabled', 'create'].find((key) => isOff(value[key]))
  const type = OTHER_VOLUME_TYPE.test(textAt(value, 'type')) ? 'type' : undefined
  const none = off ?? existing ?? type
  const isEnabled = isOn(value['enabled']) || isOn(value['create'])
  const isClaim = isEnabled || (isEntry && listsVolumes)
  const policies = [textAt(value, 'resourcePolicy'), textAt(value, 'annotations', 'helm.sh/resource-policy')]
  return {
    state: none !== undefined ? 'none' : isClaim ? 'claim' : 'default',
    key: none !== undefined || isEnabled ? `${path}.${none ?? ('enabled' in value ? 'enabled' : 'create')}` : path,
    name: ['name', 'claimName', 'forceRename', 'suffix'].map((key) => plain(value[key])).join('/'),
    retained: isOn(value['retain']) || policies.includes('keep'),
    additional: isEntry && (listsVolumes || (off === undefined && (type !== undefined || 'mountPath' in value))),
  }
}

interface ValuesRisk {
  readonly keys: readonly string[]
  /** The path of a claim that app-template names differently afterwards. */
  readonly renamedClaim?: string | undefined
}

/** bjw-s's app-template and the charts on its library have exactly the volumes that `persistence` lists. */
function listsItsVolumes({ chart }: ChartUse, values: Fields): boolean {
  return (
    chart === 'app-template' || [values, values['app-template']].some((one) => isRecord(one) && 'controllers' in one)
  )
}

/** Whether an installation has volume claims, as far as its values tell. */
export function chartStorage(use: ChartUse): 'likely' | 'possible' | 'none' {
  const values = mergedValues(use.values)
  const listsVolumes = listsItsVolumes(use, values)
  const hasClaims = [...settingsOf(values, listsVolumes).storage.values()].some(({ state }) => state === 'claim')
  if (hasClaims || /volumeClaimTemplate|PersistentVolumeClaim/.test(JSON.stringify(values))) return 'likely'
  return (listsVolumes || use.stateless === true) && use.unread.length === 0 ? 'none' : 'possible'
}

function valuesRisk(before: ChartUse, after: ChartUse): ValuesRisk {
  const [oldValues, newValues] = [mergedValues(before.values), mergedValues(after.values)]
  const listsVolumes = listsItsVolumes(before, oldValues)
  const [old, now] = [settingsOf(oldValues, listsVolumes), settingsOf(newValues, listsVolumes)]
  const disabledAbove = ({ disabled }: Settings, path: string): string | undefined =>
    disabled.find((parent) => path.startsWith(`${parent}.`))
  const hasClaims = [...old.storage.values()].some(({ state }) => state === 'claim')
  const defaultsHaveClaims = !listsVolumes && before.stateless !== true
  const claimNames = (values: Fields, { storage }: Settings): ReadonlyMap<string, string> => {
    const claims = [...storage].filter(([, { state }]) => listsVolumes && state === 'claim').map(([path]) => path)
    return appTemplateClaimNames(values, before.releaseName, new Set(claims))
  }
  const [oldNames, newNames] = [claimNames(oldValues, old), claimNames(newValues, now)]
  const isKept = (path: string): boolean => old.storage.get(path)?.retained === true && before.installedByHelm
  const keys = [...new Set([...old.storage.keys(), ...now.storage.keys()])].flatMap((path) => {
    const [was, is] = [old.storage.get(path), now.storage.get(path)]
    if (was?.state === 'none' || disabledAbove(old, path) !== undefined) return []
    if (isKept(path)) return []
    if (was?.state !== 'claim' && (!defaultsHaveClaims || (was === undefined && is?.additional === true))) return []
    if (is?.state === 'none') return [is.key]
    const parent = was && disabledAbove(now, path)
    if (parent !== undefined) return [`${parent}.enabled`]
    if (was?.state === 'claim' && is?.state !== 'claim') return [was.key]
    if (oldNames.has(path)) return []
    return was !== undefined && is !== undefined && was.name !== is.name ? [path] : []
  })
  const mayHaveClaims = hasClaims || (defaultsHaveClaims && old.storage.get('values.persistence')?.state !== 'none')
  const renamed = [...new Set([...old.names.keys(), ...now.names.keys()])].filter((path) => {
    if (!mayHaveClaims || old.names.get(path) === now.names.get(path) || disabledAbove(old, path) !== undefined)
      return false
    return !/^values\.\w+$/.test(path) || fullName(before, old) !== fullName(after, now)
  })
  const renamedClaim = [...oldNames].find(
    ([path, name]) => !isKept(path) && disabledAbove(old, path) === undefined && newNames.get(path) !== name,
  )?.[0]
  return { keys: [...new Set([...keys, ...renamed].map((key) => key.replace(LIST_ITEM, '[]')))], renamedClaim }
}

/** The name that the helpers from `helm create` give a release's objects. */
function fullName({ chart, releaseName }: ChartUse, { names }: Settings): string {
  const name = names.get('values.nameOverride') ?? (chart === 'app-template' ? releaseName : chart)
  return names.get('values.fullnameOverride') ?? (releaseName.includes(name) ? releaseName : `${releaseName}-${name}`)
}
