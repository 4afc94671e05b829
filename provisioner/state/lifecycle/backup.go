package lifecycle

// These are the states of the events about a cluster's etcd backups. No node has one.
const (
	BackupTaken     State = "BackupTaken"     // a snapshot was stored
	BackupWarning   State = "BackupWarning"   // the snapshot is good, but retention has failed, or etcd has an alarm or was bootstrapped again or restored
	BackupFailed    State = "BackupFailed"    // the first scheduled snapshot after a good one has failed
	BackupRecovered State = "BackupRecovered" // backups work again
)
