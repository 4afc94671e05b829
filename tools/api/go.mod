module github.com/talos-provision/provision/tools/api

go 1.26.6
