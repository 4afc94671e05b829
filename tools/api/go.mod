module github.com/talos-provision/provision/tools/api

go 1.27.0
