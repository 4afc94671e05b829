// Package util is the area for small packages that know nothing of machines: caches, wording and advice, versions, panics, and the users and
// system calls of this host.
//
// This area may import nothing else of the module.
package util
