import type { FileProblem } from '../../core/model/problem.ts'
import { Problem } from '../../core/model/problem.ts'
import { EMPTY_SECRETS_REVIEW, type SecretsReview } from '../../core/report/secrets.ts'
import {
  auditFile,
  brief,
  formatOf,
  inspectFile,
  isSecretPath,
  nearestConfig,
  newWorkBudget,
  parseConfigFile,
  findRule,
  encryptedFileName,
  findPlaintextSecret,
  type ConfigFile,
} from '../../secrets/sops/index.ts'
import type { PullRequest, RepoInfo } from '../../ports/forge.ts'
import { type App, forgeOf } from '../app.ts'
import { type FactsDocument, keys } from '../state/documents.ts'
import { permanentProblem } from '../permanent-problem.ts'
import { identityRotationOf } from '../rotation/age-key.ts'

const CONFIG = '.sops.yaml'
/** Secret files of one pull that are read; a pull with more is refused rather than looked at in part. */
const MAX_FILES = 100
/** Longer files are no secrets that an engine would take; Flux ends at 5 MiB, forges show less. */
const MAX_FILE_CHARACTERS = 1024 * 1024
/** What matching the keys of all these files may cost: about a second of one webhook. */
const MAX_STEPS = 10_000_000
/** Of a key that is not age: enough for a fingerprint or the name of one in a cloud. */
const MAX_KEY_CHARACTERS = 120
const CLUSTER = /^clusters\/([^/]+)\//

/**
 * Holds the files that a pull changes against the rules for secrets: text only, so it is the same for forks. Which paths
 * are secret is said by the default branch, and by the pull where it adds to that: a pull cannot take a path out.
 * Recipients are those that the pull's own `.sops.yaml` names, since that is what counts once it is merged; who comes
 * and who goes by that is told.
 * @param base - Tip of the default branch.
 */
export async function reviewSecrets(
  app: App,
  info: RepoInfo,
  pull: Pick<PullRequest, 'head' | 'fork'>,
  base: string | undefined,
): Promise<SecretsReview> {
  if (base === undefined) return EMPTY_SECRETS_REVIEW
  try {
    return await reviewChange(app, info, pull, base)
  } catch (error) {
    // Nothing, or not everything, was looked at, so nothing passes.
    return { ...EMPTY_SECRETS_REVIEW, problems: [{ ...permanentProblem(error), file: CONFIG, line: 1, column: 1 }] }
  }
}

async function reviewChange(
  app: App,
  info: RepoInfo,
  pull: Pick<PullRequest, 'head' | 'fork'>,
  base: string,
): Promise<SecretsReview> {
  const forge = forgeOf(app, info)
  const changed = await forge.changedFiles(info, base, pull.head)
  const problems: FileProblem[] = []
  // A pull that repairs the rules is not held against what it repairs.
  const before = await configAt(app, info, base, changed.includes(CONFIG) ? undefined : problems)
  const after = changed.includes(CONFIG) ? await configAt(app, info, pull.head, problems) : before
  const rules = [before, after].map((config) => (config === undefined ? [] : [config]))
  const isSecret = (path: string): boolean => rules.some((configs) => isSecretPath(path, configs))
  // New rules are for every sealed file, not for those alone that the pull touches.
  const touched = after === before ? changed : [...(await forge.listFiles(info, pull.head, '')).keys()]
  let secret: readonly string[]
  let others: readonly string[] = []
  try {
    secret = touched.filter(isSecret).sort()
    others = changed.filter((file) => !isSecret(file))
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    // Rules that nobody could have written by hand: nothing was looked at, so nothing passes.
    problems.push({ ...error.toJSON(), file: CONFIG, line: 1, column: 1 })
    secret = []
  }
  if (secret.length > MAX_FILES)
    problems.push({
      code: 'secrets.too-many',
      what: `${secret.length} secret files would have to be looked at, at most ${MAX_FILES} are`,
      remedy: 'Split the pull.',
      retry: 'never',
      file: secret[MAX_FILES] ?? '',
      line: 1,
      column: 1,
    })
  const required = pull.fork ? new Map<string, readonly string[]>() : await clusterRecipients(app, info, secret)
  const effort = newWorkBudget(MAX_STEPS)
  const partly: string[] = []
  for (const file of secret.slice(0, MAX_FILES)) {
    const content = await textOf(app, info, pull.head, file, problems)
    if (content === undefined) continue
    const placed = after ?? before
    const config = placed === undefined ? undefined : nearestConfig([placed], file)
    const cluster = CLUSTER.exec(file)?.[1] ?? ''
    const recipients = required.get(cluster)
    try {
      const found = auditFile(content, {
        file,
        format: formatOf(file),
        effort,
        rule: config === undefined ? undefined : findRule(config, file),
        names: config?.names,
        required: recipients === undefined ? [] : [{ recipients, who: `the cluster ${cluster}` }],
      })
      problems.push(...found)
      if (found.some(({ code }) => code === 'sops.not-sealed') && hasBlock(content, file)) partly.push(file)
    } catch (error) {
      if (!(error instanceof Problem)) throw error
      problems.push({ ...error.toJSON(), file, line: 1, column: 1 })
    }
  }
  const plain = await plainSecrets(app, info, pull.head, others, after ?? before)
  return {
    ...plain,
    partly,
    problems: [...problems, ...plain.problems],
    ...(after === before ? { added: [], removed: [] } : comings(before, after)),
  }
}

function hasBlock(content: string, file: string): boolean {
  try {
    inspectFile(content, { file, format: formatOf(file) })
    return true
  } catch (error) {
    if (error instanceof Problem) return false
    throw error
  }
}

/** What the engine of a cluster may read, but for its bundle, which holds nothing secret. */
const MANIFEST = /^clusters\/[^/]+\/(?!cluster\.yaml$|gitops\/).*\.(?:ya?ml|json)$/

/** Kubernetes Secrets in clear among the manifests of clusters, which no rule names; {@link MAX_FILES} of them are read. */
async function plainSecrets(
  app: App,
  info: RepoInfo,
  commit: string,
  changed: readonly string[],
  config: ConfigFile | undefined,
): Promise<Pick<SecretsReview, 'problems' | 'renames' | 'unread'>> {
  const manifests = changed.filter((path) => MANIFEST.test(path))
  const problems: FileProblem[] = []
  const renames: Record<string, string> = {}
  let unread = Math.max(0, manifests.length - MAX_FILES)
  for (const file of manifests.slice(0, MAX_FILES)) {
    const content = await textOf(app, info, commit, file, [])
    if (content === undefined) {
      unread += 1
      continue
    }
    const rule = config === undefined ? undefined : findRule(config, file)
    const leak = findPlaintextSecret(content, { file, format: formatOf(file), rule })
    if (leak === undefined) continue
    problems.push(leak)
    if (rule === undefined) renames[file] = encryptedFileName(file)
  }
  return { problems, renames, unread }
}

/** `.sops.yaml` at a commit; what is wrong with it goes to `problems`, where there is such a list. */
async function configAt(
  app: App,
  info: RepoInfo,
  commit: string,
  problems?: FileProblem[],
): Promise<ConfigFile | undefined> {
  let text: string | undefined
  try {
    text = (await forgeOf(app, info).readFiles(info, commit, [CONFIG])).get(CONFIG)
  } catch (error) {
    problems?.push({ ...permanentProblem(error), file: CONFIG, line: 1, column: 1 })
  }
  if (text === undefined) return undefined
  try {
    return parseConfigFile(CONFIG, text)
  } catch (error) {
    if (!(error instanceof Problem)) throw error
    problems?.push({ ...error.toJSON(), file: CONFIG, line: 1, column: 1 })
    return undefined
  }
}

async function textOf(
  app: App,
  info: RepoInfo,
  commit: string,
  file: string,
  problems: FileProblem[],
): Promise<string | undefined> {
  try {
    const text = (await forgeOf(app, info).readFiles(info, commit, [file])).get(file)
    if (text === undefined || text.length <= MAX_FILE_CHARACTERS) return text
    throw new Problem({
      code: 'forge.file-too-large',
      what: `a secret file has ${text.length} characters, at most ${MAX_FILE_CHARACTERS} are read`,
      remedy: 'Split it.',
      retry: 'never',
    })
  } catch (error) {
    problems.push({ ...permanentProblem(error), file, line: 1, column: 1 })
    return undefined
  }
}

/**
 * The recipient of each cluster that has secret files among these, as its runner told; two while its identity is
 * replaced, as the cluster opens what is sealed to either then.
 */
async function clusterRecipients(
  app: App,
  info: RepoInfo,
  files: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const names = [...new Set(files.flatMap((file) => CLUSTER.exec(file)?.[1] ?? []))]
  const found = new Map<string, readonly string[]>()
  for (const name of names) {
    const document = await app.store.get<FactsDocument>(keys.facts(info, name))
    const recipient = document?.value.facts.gitops?.recipient
    const rotation = (await identityRotationOf(app, info, name))?.rotation
    if (rotation !== undefined && 'old' in rotation) found.set(name, [rotation.old, rotation.fresh])
    // The runner has not looked since.
    else if (rotation?.state === 'done' && document !== undefined && rotation.at >= document.value.receivedAt)
      found.set(name, [rotation.fresh])
    else if (recipient !== undefined) found.set(name, [recipient])
  }
  return found
}

function comings(
  before: ConfigFile | undefined,
  after: ConfigFile | undefined,
): { readonly added: readonly string[]; readonly removed: readonly string[] } {
  const age = (config: ConfigFile | undefined): readonly string[] =>
    config?.config.rules?.flatMap((rule) => rule.keyGroups.flat()) ?? []
  const other = (config: ConfigFile | undefined): readonly string[] =>
    config?.config.rules?.flatMap((rule) => rule.otherKeys.map(({ kind, text }) => `${kind} ${text}`)) ?? []
  const all = (config: ConfigFile | undefined): ReadonlySet<string> => new Set([...age(config), ...other(config)])
  const [was, will] = [all(before), all(after)]
  const others = new Set([...other(before), ...other(after)])
  const named = (recipient: string): string => {
    if (others.has(recipient)) return recipient.slice(0, MAX_KEY_CHARACTERS)
    const name = after?.names.get(recipient) ?? before?.names.get(recipient)
    return name === undefined ? brief(recipient) : `${name} (${brief(recipient)})`
  }
  return {
    added: [...will].filter((recipient) => !was.has(recipient)).map(named),
    removed: [...was].filter((recipient) => !will.has(recipient)).map(named),
  }
}
