package talos_test

import (
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	configres "github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/provisioner/talos"
)

func security(secureBoot bool) resource.Resource {
	r := runtime.NewSecurityStateSpec(runtime.NamespaceName)
	r.TypedSpec().SecureBoot = secureBoot
	return r
}

// siderolabs/talos#9245: an installer for Secure Boot may be used on a node without it, and the
// reverse. The details say how the node was booted, or that this is unknown.
func TestIssue9245DetailsTellSecureBoot(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config    string
		resources []resource.Resource
		want      talos.Details
	}{
		"all": {
			config:    withUKIArg,
			resources: []resource.Resource{security(true), bootedBy("Talos-v1.13.9.efi")},
			want: talos.Details{
				SecureBoot: true, SecureBootKnown: true, BootedEntry: "Talos-v1.13.9.efi",
				ExtraKernelArgs: []string{"console=ttyS1", "intel_iommu=on"}, GrubUseUKICmdline: true,
			},
		},
		"without Secure Boot": {config: noArgs, resources: []resource.Resource{security(false)}, want: talos.Details{SecureBootKnown: true, GrubUseUKICmdline: true}},
		"an etcd of its own": {
			config:    "cluster: {etcd: {image: 'registry.k8s.io/etcd:v3.5.21'}}\nmachine: {install: {disk: /dev/sda}}\n",
			resources: []resource.Resource{security(false)},
			want:      talos.Details{SecureBootKnown: true, EtcdImage: "registry.k8s.io/etcd:v3.5.21"},
		},
		"nothing told": {config: of14, want: talos.Details{GrubUseUKICmdline: true}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.13.9", tt.config)
			n.resources = append(n.resources, tt.resources...)
			got, err := n.admin(t).Details(t.Context(), "127.0.0.1")
			if err != nil {
				t.Fatal(err)
			}
			tt.want.Extensions = []talos.Extension{{Name: "gvisor", Version: "2025"}, {Name: "schematic", Version: "376567"}}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("details (-want +got):\n%s", diff)
			}
		})
	}
}

// siderolabs/talos#13967: the newer call loses arguments that are in use.
func TestIssue13967DroppedArgs(t *testing.T) {
	t.Parallel()
	args := []string{"console=ttyS1"}
	tests := map[string]struct {
		details talos.Details
		want    []string
	}{
		"none":          {details: talos.Details{}},
		"GRUB":          {talos.Details{ExtraKernelArgs: args}, args},
		"GRUB with UKI": {talos.Details{ExtraKernelArgs: args, GrubUseUKICmdline: true}, nil},
		"systemd-boot":  {talos.Details{ExtraKernelArgs: args, BootedEntry: "Talos-v1.13.9.efi"}, nil},
	}
	for name, tt := range tests {
		if diff := cmp.Diff(tt.want, tt.details.DroppedArgs()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestDetailsThatAreNotToldAreAnError(t *testing.T) {
	t.Parallel()
	t.Run("role", func(t *testing.T) {
		t.Parallel()
		n := newNode(t, "v1.13.9", noArgs)
		n.denied = []resource.Type{configres.MachineConfigType}
		_, err := n.admin(t).Details(t.Context(), "127.0.0.1")
		wantKind(t, err, talos.ErrNotAuthorized)
	})
	t.Run("a config that cannot be read", func(t *testing.T) {
		t.Parallel()
		n := newNode(t, "v1.13.9", "machine:\n  install:\n    grubUseUKICmdline: hunter2secret\n")
		_, err := n.admin(t).Details(t.Context(), "127.0.0.1")
		wantKind(t, err, nil)
		if contains(err, "hunter2") { // I9
			t.Errorf("error = %q shows the config", err)
		}
	})
	t.Run("no config", func(t *testing.T) {
		t.Parallel()
		n := newNode(t, "v1.13.9", noArgs)
		n.resources = n.resources[:len(n.resources)-1]
		if got, err := n.admin(t).Details(t.Context(), "127.0.0.1"); err != nil || got.ExtraKernelArgs != nil {
			t.Errorf("details = %+v, %v", got, err)
		}
	})
}

func TestDetailsTellTheDefaultBootEntryOrThatItIsUnknown(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		variable   []byte
		err        error
		entry      string
		unreadable bool
	}{
		"set":                                   {variable: []byte("\x07\x00\x00\x00a\x00.\x00e\x00f\x00i\x00\x00\x00"), entry: "a.efi"},
		"not set":                               {},
		"not set before Talos gave that a code": {err: status.Error(codes.Unknown, "stat: no such file or directory")},
		"refused":                               {err: status.Error(codes.Unknown, "input/output error"), unreadable: true},
		"cut off":                               {variable: []byte{}, unreadable: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "v1.13.9", noArgs)
			n.machine.efiVariable, n.machine.efiErr = tt.variable, tt.err
			got, err := n.admin(t).Details(t.Context(), "127.0.0.1")
			if err != nil || got.DefaultEntry != tt.entry || got.DefaultEntryUnreadable != tt.unreadable {
				t.Errorf("details = %+v, %v", got, err)
			}
		})
	}
}

func TestDetailsHaveTheKindOfKernelAndTheFallback(t *testing.T) {
	t.Parallel()
	booted := runtime.NewSecurityStateSpec(runtime.NamespaceName)
	booted.TypedSpec().BootedWithUKI = true
	fallback := runtime.NewMetaKey(runtime.NamespaceName, runtime.MetaKeyTagToID(meta.Upgrade))
	fallback.TypedSpec().Value = "A"
	n := newNode(t, "v1.13.9", noArgs)
	n.resources = append(n.resources, booted, fallback)
	if got, err := n.admin(t).Details(t.Context(), "127.0.0.1"); err != nil || !got.BootedWithUKI || got.UpgradeFallback != "A" {
		t.Errorf("details = %+v, %v", got, err)
	}
}
