// Package testutil is the area for what tests of several packages share, such as the emulators of S3 and IPMI, and the
// stopwatch. No other area may import it outside its tests.
//
// This area may import these packages of the module, and those below them:
//
//	e2e/ipmisim e2e/kubeapi e2e/needs
package testutil
