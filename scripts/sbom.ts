import type { Metafile } from 'esbuild'
import manifest from '../package.json' with { type: 'json' }
import { type BundledPackage, bundledPackages } from './bundled-packages.ts'

/**
 * A CycloneDX 1.6 document of the libraries in these bundles. `npm sbom` cannot tell them from the build tools, because
 * both are devDependencies. It has no timestamp or serial number, so that builds are reproducible.
 */
export function sbom(bundles: readonly Metafile[], root: string): string {
  const libraries = bundles.flatMap((bundle) => bundledPackages(bundle, root)).map((one) => component('library', one))
  const byPurl = new Map(libraries.map((library) => [library.purl, library]))
  const document = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: component('application', { ...manifest, licence: manifest.license }) },
    components: [...byPurl.keys()].toSorted().map((purl) => byPurl.get(purl)),
  }
  return `${JSON.stringify(document, undefined, 2)}\n`
}

function component(
  type: 'application' | 'library',
  { name, version, licence }: Pick<BundledPackage, 'name' | 'version' | 'licence'>,
): { readonly purl: string; readonly [field: string]: unknown } {
  const purl = `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`
  return { type, 'bom-ref': purl, name, version, purl, ...(licence && { licenses: [{ expression: licence }] }) }
}
