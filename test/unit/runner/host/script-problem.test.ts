import { expect, test } from 'vitest'
import { scriptProblem } from '../../../../runner/host/script-problem.ts'

test('quotes a dpkg failure with the package name', () => {
  const stderr = [
    'Setting up kubelet (1.36.3-1.1) ...',
    'dpkg: error processing package kubelet (--configure):',
    ' package is in a very bad inconsistent state; you should',
    'Errors were encountered while processing:',
    ' kubelet',
    'error: dpkg --configure -a: finishing an interrupted installation',
  ].join('\n')
  const hint = { code: 'host.prepare', remedy: 'See to it.' }
  expect(scriptProblem('cp-1', 'preparing cp-1', { exit: 1, stdout: '', stderr }, hint).what).toBe(
    'preparing cp-1: dpkg: error processing package kubelet (--configure): package is in a very bad inconsistent state; you should · ' +
      'Errors were encountered while processing: · error: dpkg --configure -a: finishing an interrupted installation',
  )
})

test("quotes apt's dependency conflicts", () => {
  const stderr = [
    'The following packages have unmet dependencies:',
    ' docker.io : Depends: containerd (>= 1.4~)',
    '             Depends: runc (>= 1.0.0~rc8~)',
    'E: Error, pkgProblemResolver::Resolve generated breaks, this may be caused by held packages.',
  ].join('\n')
  const hint = { code: 'host.prepare', remedy: 'See to it.' }
  expect(scriptProblem('cp-1', 'preparing cp-1', { exit: 1, stdout: '', stderr }, hint).what).toBe(
    'preparing cp-1: docker.io : Depends: containerd (>= 1.4~) · ' +
      'E: Error, pkgProblemResolver::Resolve generated breaks, this may be caused by held packages.',
  )
})

test("quotes apt's source errors together with the missing package", () => {
  const stderr = [
    'W: Failed to fetch https://pkgs.k8s.io/core:/stable:/v1.36/deb/InRelease  The following signatures were invalid: EXPKEYSIG 234654DA9A296436',
    'error: kubeadm 1.36.5-* was not found, and not every source of packages could be read',
  ].join('\n')
  const hint = { code: 'kubeadm.upgrade', remedy: 'See to it.' }
  const { what } = scriptProblem(
    'cp-1',
    'upgrading cp-1',
    { exit: 1, stdout: 'changed package kubeadm\n', stderr },
    hint,
  )
  expect(what).toBe(`upgrading cp-1: ${stderr.replace('\n', ' · ')}`)
})
