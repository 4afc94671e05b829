package main

import (
	"cmp"
	"io/fs"
	"regexp"
	"strings"
)

// sources says where a release defines its options. The kind of a flag is its component.
var sources = []struct {
	kind, module string
	names        func(fs.FS) ([]string, error)
}{
	{"gate", "kubernetes", gates},
	{"gate", "client-go", matches(clientGate, "features/known_features.go")},
	{"admission", "kubernetes", matches(plugin, "pkg/kubeapiserver/options/plugins.go")},
	{"kube-apiserver", "kubernetes", flags("cmd/kube-apiserver/app/options/*.go", "pkg/kubeapiserver/options/*.go", "pkg/controlplane/apiserver/options/*.go", "plugin/pkg/admission/*/*.go")},
	{"kube-apiserver", "apiserver", flags("pkg/server/options/*.go")},
	{"kube-controller-manager", "kubernetes", flags("cmd/kube-controller-manager/app/options/*.go")},
	{"kube-scheduler", "kubernetes", flags("cmd/kube-scheduler/app/options/*.go")},
	{"kube-proxy", "kubernetes", flags("cmd/kube-proxy/app/*.go")},
	{"kubelet", "kubernetes", flags("cmd/kubelet/app/options/*.go", "pkg/kubelet/config/flags.go")},
}

var (
	// flagName finds the calls of pflag, and those that adopt a global flag, such as one of cAdvisor.
	flagName   = regexp.MustCompile(`(?:VarP?\((?:[^",\n]*|[^"\n]*[)}]),|Flag += |\b(?:fs|flags)\.(?:Bool|String|Int\d*|Duration)\(|[rR]egister\w*\([\w, ]+,)\s*(?:"|cadvisorflags\.)(\w[\w-]*)[")]`)
	wordStart  = regexp.MustCompile(`_|\B([A-Z])`)
	plugin     = regexp.MustCompile(`\.PluginName,\s*// (\w+)`)
	clientGate = regexp.MustCompile(`\bFeature = "(\w+)"`)

	// A gate has the name of its Go constant, and its newest default and lock.
	listedGate = regexp.MustCompile(`- name: (\w+)\n(?:  .*\n)*  - default: (\w+)\n    lockToDefault: (\w+)`)
	codedGate  = regexp.MustCompile(`(?m)^\t(?:\w+\.)?(\w+):\s+\{Default: (\w+)(?:[^}]*LockToDefault: (\w+))?`)
	constant   = regexp.MustCompile(`(?m)^\t(\w+)(?: +featuregate\.Feature)? += "(\w+)"`)
)

// find returns the submatches in some files, without tests and code for Windows.
func find(module fs.FS, pattern *regexp.Regexp, globs ...string) ([][]string, error) {
	var found [][]string
	for _, glob := range globs {
		files, err := fs.Glob(module, glob)
		if err != nil {
			return nil, err
		}
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") || strings.HasSuffix(file, "_windows.go") {
				continue
			}
			text, err := fs.ReadFile(module, file)
			if err != nil {
				return nil, err
			}
			found = append(found, pattern.FindAllStringSubmatch(string(text), -1)...)
		}
	}
	return found, nil
}

func matches(pattern *regexp.Regexp, globs ...string) func(fs.FS) ([]string, error) {
	return func(module fs.FS) (names []string, err error) {
		found, err := find(module, pattern, globs...)
		for _, m := range found {
			names = append(names, m[1])
		}
		return names, err
	}
}

// flags returns flags as they are typed. In the code, some have underscores, or are only the name of a constant.
func flags(globs ...string) func(fs.FS) ([]string, error) {
	return func(module fs.FS) ([]string, error) {
		names, err := matches(flagName, globs...)(module)
		for i, name := range names {
			names[i] = strings.ToLower(wordStart.ReplaceAllString(name, "-$1"))
		}
		return names, err
	}
}

// gates returns each feature gate, alone and with every value that it accepts. Old releases have no list of them.
func gates(module fs.FS) (names []string, err error) {
	const code = "pkg/features/kube_features.go"
	found, err := find(module, listedGate, "test/*/*/*versioned_feature_list.yaml")
	if err == nil && len(found) == 0 {
		found, err = find(module, codedGate, code)
	}
	if err != nil {
		return nil, err
	}
	constants, err := find(module, constant, code)
	values := map[string]string{}
	for _, m := range constants {
		values[m[1]] = m[2]
	}
	for _, m := range found {
		name := cmp.Or(values[m[1]], m[1])
		names = append(names, name)
		for _, value := range []string{"false", "true"} {
			if m[3] != "true" || m[2] == value {
				names = append(names, name+"="+value)
			}
		}
	}
	return names, err
}
