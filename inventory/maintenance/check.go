package maintenance

import (
	"errors"
	"fmt"
	"net/url"
	"path/filepath"

	"k8s.io/apimachinery/pkg/labels"
)

// Check is a condition that must hold before a node is begun, and again after it.
type Check struct {
	// Name identifies the check in events and findings. The check must pass before and after each node.
	Name string `yaml:"name" json:"name"`
	// Timeout is how long an upgrade waits for the check to pass. The default is `upgrade.gateTimeout`.
	Timeout Timeout `yaml:"timeout" json:"timeout,omitzero"`
	// Object is one of three things that a check can look at. The others are Prometheus and Program.
	Object     Object     `yaml:"object" json:"object,omitzero"`
	Prometheus Prometheus `yaml:"prometheus" json:"prometheus,omitzero"`
	// Program is a command to run on this host, as a list of arguments. The check passes if the exit status is 0.
	Program Program `yaml:"program" json:"program,omitempty"`
}

// Object is one Kubernetes object or several. The expression must hold for each of them.
type Object struct {
	// APIVersion is the API version of the Kubernetes objects that the check reads, such as `ceph.rook.io/v1`.
	APIVersion string `yaml:"apiVersion" json:"apiVersion"`
	// Kind is their kind, such as `CephCluster`.
	Kind string `yaml:"kind" json:"kind"`
	// Namespace is their namespace. Without it, all namespaces are read.
	Namespace string `yaml:"namespace" json:"namespace,omitempty"`
	// Name is the name of a single object.
	Name string `yaml:"name" json:"name,omitempty"`
	// Selector is a label selector, such as `app=ceph`. Without a name and a selector, the check reads
	// all objects of the kind.
	Selector Selector `yaml:"selector" json:"selector,omitempty"`
	// Expression is the condition that every object must meet, in CEL (https://cel.dev).
	Expression Expression `yaml:"expression" json:"expression"`
}

// Prometheus is an alert that must not fire, or a query that must have no result.
type Prometheus struct {
	// URL is the address of the Prometheus server to query.
	URL Address `yaml:"url" json:"url"`
	// Alert is the name of an alert that must not fire.
	Alert string `yaml:"alert" json:"alert,omitempty"`
	// Query is a query that must return no results, instead of `alert`.
	Query string `yaml:"query" json:"query,omitempty"`
	// CAFile is the CA bundle to trust instead of the system's.
	CAFile string `yaml:"caFile" json:"caFile,omitempty"`
	// TokenFile is the file with a bearer token for Prometheus.
	TokenFile string `yaml:"tokenFile" json:"tokenFile,omitempty"`
	// TokenEnv is the environment variable with that token, instead of `tokenFile`.
	TokenEnv string `yaml:"tokenEnv" json:"tokenEnv,omitempty"`
}

// Program is a program of this host and its arguments, which is run without a shell.
type Program []string

// Consistent says what is wrong with the values of a check together.
func (c Check) Consistent() error {
	kinds := 0
	for _, given := range []bool{c.Object != Object{}, c.Prometheus != Prometheus{}, len(c.Program) > 0} {
		if given {
			kinds++
		}
	}
	switch {
	case c.Name == "":
		return errors.New("has no name: write one to identify it in events and plans")
	case kinds != 1:
		return fmt.Errorf("has %d check types: write exactly one of object, prometheus and program", kinds)
	}
	return nil
}

// Consistent says what is wrong with the values together.
func (o Object) Consistent() error {
	switch {
	case o.APIVersion == "" || o.Kind == "" || o.Expression == "":
		return errors.New("is incomplete: write apiVersion, kind and expression")
	case o.Name != "" && o.Selector != "":
		return errors.New("has a name and a selector: write one of them")
	case o.APIVersion == "v1" && o.Kind == "Secret": // the check itself refuses every spelling, by what the API resolves
		return errors.New("reads a Secret, whose values would appear in events: write another kind")
	}
	return nil
}

// Consistent says what is wrong with the values together.
func (p Prometheus) Consistent() error {
	switch {
	case p.URL == "":
		return errors.New("has no url: write the address of Prometheus")
	case (p.Alert == "") == (p.Query == ""):
		return errors.New("needs an alert or a query: write one of them")
	case p.TokenFile != "" && p.TokenEnv != "":
		return errors.New("has a tokenFile and a tokenEnv: write one of them")
	}
	return nil
}

// Consistent says what is wrong with a program.
func (p Program) Consistent() error {
	if len(p) > 0 && p[0] == "" {
		return errors.New("has no name: write the path of a program and its arguments")
	}
	return nil
}

// Selector selects objects by their labels, as kubectl does.
type Selector string

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Selector) UnmarshalText(text []byte) error {
	if _, err := labels.Parse(string(text)); err != nil {
		return fmt.Errorf("%q is not a valid selector: write labels, such as app=ceph", text)
	}
	*s = Selector(text)
	return nil
}

// Address is an http or https URL without a password.
type Address string

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Address) UnmarshalText(text []byte) error {
	u, err := url.Parse(string(text))
	switch {
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return fmt.Errorf("%q is not a valid URL: write one such as https://prometheus.example.com", text)
	case u.User != nil:
		return errors.New("contains credentials: write the token into a file, and its name into tokenFile")
	}
	*a = Address(text)
	return nil
}

// beside gives a path that is relative to a folder.
func beside(folder, file string) string {
	if file == "" || filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(folder, filepath.FromSlash(file))
}
