package talos

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/block"
	"github.com/siderolabs/talos/pkg/machinery/resources/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/hardware"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/network"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// bootIDPath contains an ID that the kernel creates at each boot.
const bootIDPath = "/proc/sys/kernel/random/boot_id"

// longestBootID is longer than a UUID with its newline, in bytes.
const longestBootID = 128

// Inspect reads everything about a node over one connection. It works with Talos 1.9 to 1.14.
// Values that a version does not have stay empty, and are no error.
func (a Admin) Inspect(ctx context.Context, host string) Running {
	r, err := askOnce(ctx, a, host, "inspect", func(ctx context.Context, c *session) (Running, error) {
		r := Running{Host: host, State: Configured, Certificates: a.Access.certificates()}
		err := r.read(ctx, c)
		return r, err
	})
	r.Host = host
	r.conclude(err)
	return r
}

// conclude notes the error of the call, and what it reveals about the node.
func (r *Running) conclude(err error) {
	switch r.Err = err; {
	case errors.Is(r.Err, ErrInMaintenance):
		r.State, r.WrongPKI = Maintenance, true
	case errors.Is(r.Err, ErrWrongPKI):
		r.State, r.WrongPKI = Configured, true
	case errors.Is(r.Err, ErrAccessExpired), errors.As(r.Err, new(*tls.CertificateVerificationError)):
		r.State = Configured
	}
}

// read fills in what the node reports. The error says what could not be read.
func (r *Running) read(ctx context.Context, c *session) error {
	if err := r.readStatus(ctx, c); err != nil {
		return callError(ctx, "reading the machine status", r.Host, err)
	}
	r.Reached, r.Cmdline = true, readRunningCmdline(ctx, c)
	var failed []error
	for _, part := range []func(context.Context, *session) error{
		func(ctx context.Context, c *session) (err error) {
			r.Version, r.Container, err = readVersion(ctx, c)
			return err
		},
		func(ctx context.Context, c *session) (err error) {
			r.SystemDisk, err = readSystemDisk(ctx, c)
			return err
		},
		r.readSystemVolume, r.readModel,
		func(ctx context.Context, c *session) error { return readIdentity(ctx, c, &r.Facts) },
		r.readHostname, r.readInstall, r.readSchematic, r.readRole, r.readBootID, r.readKubernetes, r.readStaticPods, r.readLimits,
		func(ctx context.Context, c *session) error {
			if err := r.readServices(ctx, c); err != nil {
				return unlessAbsent("the services", err)
			}
			return nil
		},
		r.readConvergence,
	} {
		if err := part(ctx, c); err != nil {
			failed = append(failed, err)
		}
	}
	r.readBootEntries(ctx, c)
	if err := errors.Join(failed...); err != nil {
		return fmt.Errorf("%s returned incomplete data; retry: %w", r.Host, err)
	}
	return nil
}

func (r *Running) readStatus(ctx context.Context, c *session) error {
	machine, err := safe.StateGetByID[*runtime.MachineStatus](ctx, c.State(), runtime.MachineStatusID)
	if err != nil {
		return err
	}
	spec := machine.TypedSpec()
	r.Stage, r.Ready, r.StatusChanged = spec.Stage.String(), spec.Status.Ready, machine.Metadata().Updated()
	for _, reported := range spec.Status.UnmetConditions {
		condition := Condition{Name: ConditionName(reported.Name), Reason: reported.Reason}
		if condition.Name == ConditionTime {
			if servers := readTimeServers(ctx, c); len(servers) > 0 {
				condition.Reason += " with " + strings.Join(servers, " or ")
			}
			r.Stall.Clock = condition.Reason
		}
		r.Unmet = append(r.Unmet, condition.String())
	}
	return nil
}

// readTimeServers returns those that the node uses, which may come from its config, its command line or DHCP.
func readTimeServers(ctx context.Context, c *session) []string {
	status, err := safe.StateGetByID[*network.TimeServerStatus](ctx, c.State(), network.TimeServerID)
	if err != nil {
		return nil
	}
	return status.TypedSpec().NTPServers
}

func (r *Running) readModel(ctx context.Context, c *session) error {
	system, err := safe.StateGetByID[*hardware.SystemInformation](ctx, c.State(), hardware.SystemInformationID)
	if err != nil {
		return unlessAbsent("the system information", err)
	}

	r.Model = condense(printable(system.TypedSpec().ProductName))
	r.BIOSVersion = condense(printable(system.TypedSpec().BIOSVersion))

	return nil
}

func (r *Running) readHostname(ctx context.Context, c *session) error {
	status, err := safe.StateGetByID[*network.HostnameStatus](ctx, c.State(), network.HostnameID)
	if err != nil {
		return unlessAbsent("the hostname", err)
	}
	r.Hostname, r.Domain = status.TypedSpec().Hostname, status.TypedSpec().Domainname
	return nil
}

func (r *Running) readSystemVolume(ctx context.Context, c *session) error {
	status, err := safe.StateGetByID[*block.VolumeStatus](ctx, c.State(), constants.StatePartitionLabel)
	if err != nil {
		return unlessAbsent("the partition of the machine config", err)
	}
	r.SystemVolume = status.TypedSpec().PartitionUUID
	return nil
}

// installed is the phase of a complete installation.
var installed = runtime.UnattendedInstallPhaseInstalled.String()

func (r *Running) readInstall(ctx context.Context, c *session) error {
	status, err := safe.StateGetByID[*runtime.UnattendedInstallStatus](ctx, c.State(), runtime.UnattendedInstallStatusID)
	if err != nil {
		return unlessAbsent("the installation's status", err)
	}
	r.Install.Phase = status.TypedSpec().Phase.String()
	if told := status.TypedSpec().Error; told != "" {
		r.Install.Error = redactorFor(ctx, c, "").clean(told) // it may contain parts of the config (I9)
	}
	return nil
}

// readSchematic finds the extension that the Image Factory adds to each image to name its
// schematic. Other images have none.
func (r *Running) readSchematic(ctx context.Context, c *session) error {
	extensions, err := readExtensions(ctx, c)
	for _, extension := range extensions {
		if extension.Name == "schematic" {
			r.Schematic = extension.Version
		}
	}
	return err
}

func (r *Running) readRole(ctx context.Context, c *session) error {
	machine, err := safe.StateGetByID[*config.MachineType](ctx, c.State(), config.MachineTypeID)
	if err != nil {
		return unlessAbsent("the machine type", err)
	}
	r.Role = machine.MachineType().String()
	return nil
}

func (r *Running) readBootID(ctx context.Context, c *session) error {
	data, err := readFile(ctx, c, bootIDPath, longestBootID)
	if err != nil {
		return unlessAbsent("the boot ID", err)
	}
	r.BootID = strings.TrimSpace(string(data))
	return nil
}

// readFile returns the first bytes of a file on the node.
func readFile(ctx context.Context, c *session, path string, limit int64) ([]byte, error) {
	file, err := c.Read(ctx, path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return io.ReadAll(io.LimitReader(file, limit))
}

func (r *Running) readKubernetes(ctx context.Context, c *session) error {
	name, err := safe.StateGetByID[*k8s.Nodename](ctx, c.State(), k8s.NodenameID)
	if err != nil {
		return unlessAbsent("the Kubernetes node's name", err)
	}
	r.Kubernetes.Name, r.Kubernetes.Unregistered = name.TypedSpec().Nodename, name.TypedSpec().SkipNodeRegistration
	status, err := safe.StateGetByID[*k8s.NodeStatus](ctx, c.State(), r.Kubernetes.Name)
	if err != nil {
		return unlessAbsent("the Kubernetes node's status", err)
	}
	r.Kubernetes.Registered = true
	r.Kubernetes.Ready = status.TypedSpec().NodeReady
	r.Kubernetes.Unschedulable = status.TypedSpec().Unschedulable
	return nil
}
