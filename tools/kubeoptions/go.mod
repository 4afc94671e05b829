module github.com/talos-provision/provision/tools/kubeoptions

go 1.26.6
