// Package derive turns the machine configs of a running cluster into a secrets bundle and patches that reproduce them.
// `cluster adopt` writes these into the inventory.
package derive
