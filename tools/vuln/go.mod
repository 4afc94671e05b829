module github.com/talos-provision/provision/tools/vuln

go 1.27.0

require (
	golang.org/x/vuln v1.11.0
	// Only its folder data/osv is read: the vulnerability database as files.
	golang.org/x/vulndb v0.0.0-20261105234957-e22db6528018
)

require (
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/sync v0.25.0 // indirect
	golang.org/x/telemetry v0.0.0-20261209163622-71384a4e5764 // indirect
	golang.org/x/tools v0.54.0 // indirect
)
