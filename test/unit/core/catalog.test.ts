import { expect, test } from 'vitest'
import {
  type Addon,
  addonRelease,
  ADDONS,
  containerdFits,
  containerdSeries,
  crioFits,
  DEFAULT_KUBERNETES,
  defaultAddonRelease,
  IMAGES,
  k3sVersion,
  KUBERNETES,
  kubernetesVersion,
  pauseImage,
} from '../../../src/core/catalog/catalog.ts'

test('a minor resolves to its default patch, and any patch of it is accepted', () => {
  expect(Object.keys(KUBERNETES)).toEqual(['1.37', '1.36', '1.35', '1.34'])
  for (const [minor, { kubeadm, k3s }] of Object.entries(KUBERNETES)) {
    expect([kubernetesVersion(minor), k3sVersion(minor)]).toEqual([kubeadm, k3s])
    for (const patch of [0, 25, 100]) {
      expect(kubernetesVersion(`${minor}.${patch}`)).toBe(`${minor}.${patch}`)
      expect(k3sVersion(`${minor}.${patch}+k3s2`)).toBe(`${minor}.${patch}+k3s2`)
    }
  }
  for (const text of ['1.36.4', '1.36+k3s1', '1.38.0+k3s1', '1.36.4+rke2r1']) expect(k3sVersion(text)).toBeUndefined()
  for (const text of ['1.28', '1.28.0', 'v1.36', '1.36.03', '1.36.x', '1', '', 'latest', '1.38.0', '1.36.4+k3s1'])
    expect(kubernetesVersion(text)).toBeUndefined()
})

test('has everything that each Kubernetes version needs', () => {
  expect(Object.keys(KUBERNETES)).toContain(DEFAULT_KUBERNETES)
  for (const minor of Object.keys(KUBERNETES)) {
    expect(containerdFits(containerdSeries(minor), minor)).toBe(true)
    expect(k3sVersion(minor)).toMatch(/^1\.\d+\.\d+\+k3s\d$/)
    for (const addon of Object.keys(ADDONS) as Addon[]) expect(defaultAddonRelease(addon, minor)).toBeDefined()
  }
})

test("names the pause image that each minor's kubeadm uses", () => {
  const tags = ['1.34.4', '1.35.4', '1.36.3', '1.37.3'].map((version) => pauseImage(version).split(':')[1])
  expect(tags).toEqual(['3.10.1', '3.10.1', '3.10.2', '3.10.2'])
})

test('rejects containerd 1.7 for Kubernetes 1.36', () => {
  expect(containerdFits('1.7.28', '1.35.2')).toBe(true)
  expect(containerdFits('1.7.28', '1.36.4')).toBe(false)
})

test("requires CRI-O's minor to match Kubernetes", () => {
  expect(crioFits('1.36.1', '1.36.4')).toBe(true)
  expect(crioFits('1.35.1', '1.36.4')).toBe(false)
})

test('accepts a known minor of a CNI or engine, or any patch of it', () => {
  expect(addonRelease('cilium', '1.20')).toEqual(ADDONS.cilium[0])
  expect(addonRelease('cilium', '1.19.11')).toEqual({ ...ADDONS.cilium[1], version: '1.19.11' })
  expect(addonRelease('flux', '2.9.5')?.version).toBe('2.9.5')
  for (const text of ['9.9', '1.21.0', '1.20.01', '1.20.1+x']) expect(addonRelease('cilium', text)).toBeUndefined()
})

test('images use HTTPS and file names that Proxmox can import', () => {
  for (const [name, image] of Object.entries(IMAGES)) {
    expect(image.name).toBe(name)
    expect(image.url).toMatch(/^https:\/\//)
    expect(image.file).toMatch(/^[A-Za-z0-9.+=_-]+\.(?:qcow2|raw|vmdk)$/)
  }
})
