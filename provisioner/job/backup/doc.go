// Package backup takes the etcd snapshots of a cluster, and stores them in a folder or in S3. A file is exactly the snapshot,
// encrypted with age, so that age and talosctl can restore it without this program.
// The formats of snapshots and their keys are in the packages below.
package backup
