module github.com/talos-provision/provision/tools/kubeoptions

go 1.27.0
