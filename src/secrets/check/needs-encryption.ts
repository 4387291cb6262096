import { childPath, directoryOf } from '../../core/base/paths.ts'
import { Problem } from '../../core/base/problem.ts'
import { exposedValues, isExposed, type SecretValue } from '../secret-values.ts'
import { type AuditOptions, KUBERNETES_SELECTION, valuesOf } from '../sops/audit.ts'
import type { CreationRule } from '../sops/creation-rules.ts'
import { readPlain, toBytes } from '../sops/formats/index.ts'
import { DEFAULT_SELECTION, type Selection, selector } from '../sops/selection.ts'
import { get, type Mapping } from '../sops/tree.ts'
import { isTemplate } from '../sops/unparsed-secret.ts'
import { places } from '../sops/walk.ts'
import { isNamedEncrypted } from './context.ts'
import type { Reference } from './references.ts'

const isUnderData = ({ path }: SecretValue): boolean => path.some((key) => key === 'data' || key === 'stringData')

/** The fields of a Secret or SopsSecret that describe it. A value anywhere else is content, such as one under a misspelt `stringData`. */
const DESCRIPTIVE_FIELD =
  /^(?:apiVersion|kind|metadata|name|labels|annotations|type|immutable|suspend|enforceOwnership|status|\$patch)$/
const isMisplaced = (value: SecretValue): boolean =>
  !isUnderData(value) && !value.path.some((key) => DESCRIPTIVE_FIELD.test(key))

/** Charts often have a volume named `data`, but many also take the content of a Secret. */
const isChartSetting = ({ path }: SecretValue): boolean =>
  path.some((key) => key === 'persistence' || key === 'persistentVolume') &&
  path.includes('data') &&
  !path.some((key) => /secret|stringData/i.test(key))

/**
 * True if a plaintext file at a secret path holds something that encryption is meant to hide. A creation rule often
 * covers a whole directory of ordinary manifests. Secrets among those are found by their kind, not here.
 */
export function needsEncryption(
  text: string,
  options: AuditOptions,
  rule: CreationRule | undefined,
  roles: readonly Reference['role'][],
): boolean {
  const { file, format, effort } = options
  const isNamed = isNamedEncrypted(file) || /\.enc(?:rypted)?(?:\.\w+)?$/.test(file)
  const isInput = roles.length > 0 && roles.every((role) => role === 'config' || role === 'values')
  const isSetting = roles.includes('values') ? isChartSetting : isUnderData
  const selectsKeys = rule?.selection?.rule.startsWith('encrypted_') === true
  const coversDirectory = !isNamed && rule?.matches(childPath(directoryOf(file), 'deployment.yaml')) === true
  const isWholeFileSecret = (): boolean => !(coversDirectory && selectsKeys) && isExposed({ path: [], value: text })
  if (format === 'binary') return isWholeFileSecret()
  const selected = (document: Mapping, selection: Selection): readonly SecretValue[] =>
    valuesOf(places([document], selector(selection, { file }, effort), { file }))
  let documents: readonly Mapping[]
  try {
    documents = readPlain(toBytes(text), format, { file })
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    return error.code !== 'sops.empty' && !isTemplate(text) && !(coversDirectory && selectsKeys)
  }
  return documents.some((document) => {
    const node = get(document, 'kind')
    const kind = node?.kind === 'str' ? node.value : undefined
    const isSecret = kind === 'Secret' || kind === 'SopsSecret'
    if (kind === undefined || (isNamed && !isSecret)) {
      // An app's own settings may have a key named `data` too, and are read by a configMapGenerator or Helm, which cannot decrypt them.
      if (isInput && coversDirectory && selectsKeys)
        return exposedValues(selected(document, rule?.selection ?? DEFAULT_SELECTION)).some(
          (value) => !isSetting(value),
        )
      const values = selected(document, rule?.selection ?? DEFAULT_SELECTION)
      const all = values.length === 0 && !coversDirectory ? selected(document, DEFAULT_SELECTION) : values
      return exposedValues(all).length > 0
    }
    if (isSecret) {
      const misplaced = selected(document, DEFAULT_SELECTION).filter(isMisplaced)
      return isNamed && exposedValues([...selected(document, KUBERNETES_SELECTION), ...misplaced]).length > 0
    }
    if (rule?.selection === undefined || !selectsKeys) return false
    // ConfigMaps, ExternalSecrets and CRDs also have `data`, which the usual rule selects by accident.
    const isAccident = (value: SecretValue): boolean => (coversDirectory || kind !== 'ConfigMap') && isUnderData(value)
    return (
      kind !== 'CustomResourceDefinition' &&
      selected(document, rule.selection).some((value) => !isAccident(value) && isExposed(value))
    )
  })
}
