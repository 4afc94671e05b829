module github.com/talos-provision/provision/tools/licences

go 1.27.0

require github.com/google/licensecheck v0.3.1
