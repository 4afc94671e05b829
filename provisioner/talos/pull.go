package talos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// pullTimeout limits a pull. The node itself gives up after 20 min.
const pullTimeout = 20 * time.Minute

// systemImages is where Talos keeps images that do not belong to Kubernetes. They are on disk, in a
// separate namespace of Kubernetes' containerd. An hour after the pull, Talos deletes images that
// nothing uses (image_gc.go).
func systemImages() *common.ContainerdInstance {
	return &common.ContainerdInstance{Driver: common.ContainerDriver_CRI, Namespace: common.ContainerdNamespace_NS_SYSTEM}
}

// chooseInstallerImages takes the containerd in memory if SELinux enforces, because Talos then runs no installer in the other
// one (checkUpgradeContainerd in internal/app/lifecycle).
func chooseInstallerImages(ctx context.Context, c *session) *common.ContainerdInstance {
	where := systemImages()

	security, err := safe.StateGetByID[*runtime.SecurityState](ctx, c.State(), runtime.SecurityStateID)
	if err == nil && security.TypedSpec().SELinuxState == runtime.SELinuxStateEnforcing {
		where.Driver = common.ContainerDriver_CONTAINERD
	}

	return where
}

// Pull makes the node pull an installer image. So a missing tag or schematic is noticed before
// anything is touched, as an ErrImageNotFound. progress is called for each step of a layer, and may
// be nil. An existing image is not pulled again.
//
// Talos 1.12 and older also check the image, but their upgrade does not find it and pulls it again.
// If a node supports neither call, the error is an ErrNotSupported.
func (a Admin) Pull(ctx context.Context, host, image string, progress func(string)) error {
	return a.pull(ctx, host, image, systemImages(), progress)
}

// PullComponent is like Pull, for the image of a part of Kubernetes. Talos starts the kubelet and
// keeps its images in its own namespace. The kubelet starts the other parts, whose images are in
// the namespace of Kubernetes.
func (a Admin) PullComponent(ctx context.Context, host string, component Component, image string, progress func(string)) error {
	where := systemImages()
	if component != Kubelet {
		where.Namespace = common.ContainerdNamespace_NS_CRI
	}
	return a.pull(ctx, host, image, where, progress)
}

func (a Admin) pull(ctx context.Context, host, image string, where *common.ContainerdInstance, progress func(string)) error {
	err := a.changeWithin(ctx, pullTimeout, host, func(ctx context.Context, c *session) error {
		_, err := pullImage(ctx, c, host, image, where, progress)
		if errors.Is(err, ErrNotSupported) {
			return pullLegacy(ctx, c, host, image, where)
		}
		return err
	})
	// The node knows the deadline too, and may be the first to end the call.
	deadline, hasDeadline := ctx.Deadline()
	isLate := hasDeadline && time.Until(deadline) < time.Second
	if err == nil || !isLate && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	if cause := a.readPullError(context.WithoutCancel(ctx), host, image); cause != "" {
		return fmt.Errorf("the pull of %s on %s did not end in time (%w); the node's last error: %s", image, host, context.DeadlineExceeded, cause)
	}
	return err
}

// readPullError returns the newest error that the node has logged about an image, or "". Talos retries nearly every
// error until its own timeout, and only logs it meanwhile (Pull in internal/pkg/containers/image/image.go).
func (a Admin) readPullError(ctx context.Context, host, image string) (cause string) {
	_ = a.call(ctx, host, func(ctx context.Context, c *session) error { // the timeout is reported without it
		logged, err := readRetriedError(ctx, c, host, image)
		cause = trimImage(withoutCredentials(redactorFor(ctx, c, image).clean(logged)), image)
		return err
	})
	return cause
}

// readRetriedError returns the line as Talos has logged it, so it may quote the config (I9).
func readRetriedError(ctx context.Context, c *session, host, image string) (last string, err error) {
	search := func(log string) {
		for line := range strings.Lines(log) {
			if _, logged, retries := strings.Cut(line, "retrying error: "); retries && strings.Contains(logged, image) {
				last = strings.TrimSpace(logged)
			}
		}
	}

	err = readDmesg(ctx, c, host, search)
	if err == nil {
		return last, nil
	}

	// A container has no kernel log. This one also has a line for each call of the API, and so forgets the error soon.
	log, err := readLog(ctx, c, "machined", -1)
	search(log)

	return last, err
}

// pullImage returns the name that the image has on the node.
func pullImage(ctx context.Context, c *session, host, image string, where *common.ContainerdInstance, progress func(string)) (string, error) {
	stream, err := c.ImageService().Pull(ctx, &machine.ImageServicePullRequest{Containerd: where, ImageRef: image})
	if err != nil {
		return "", pullError(ctx, c, host, image, err)
	}
	told := map[string]string{}
	for {
		answer, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return "", fmt.Errorf("pulling %s on %s: the node did not return the image name; retry", image, host)
		}
		if err != nil {
			return "", pullError(ctx, c, host, image, err)
		}
		if name := answer.GetName(); name != "" {
			return name, nil
		}
		layer := answer.GetPullProgress()
		line := layerLine(layer.GetLayerId(), layer.GetProgress())
		if progress != nil && layer != nil && told[layer.GetLayerId()] != line {
			told[layer.GetLayerId()] = line
			progress(line)
		}
	}
}

// pullLegacy uses the call of Talos 1.12 and older.
func pullLegacy(ctx context.Context, c *session, host, image string, where *common.ContainerdInstance) error {
	//nolint:staticcheck // older versions have no other
	if err := c.ImagePull(ctx, where.GetNamespace(), image); err != nil {
		return pullError(ctx, c, host, image, err)
	}
	return nil
}

// layerSteps describes the steps of a layer.
var layerSteps = map[machine.ImageServicePullLayerProgress_Status]string{
	machine.ImageServicePullLayerProgress_DOWNLOADING:       "downloading",
	machine.ImageServicePullLayerProgress_DOWNLOAD_COMPLETE: "downloaded",
	machine.ImageServicePullLayerProgress_EXTRACTING:        "extracting",
	machine.ImageServicePullLayerProgress_EXTRACT_COMPLETE:  "extracted",
	machine.ImageServicePullLayerProgress_ALREADY_EXISTS:    "already exists",
}

// layerLine reports the progress of a layer in tenths, because there are many messages.
func layerLine(id string, p *machine.ImageServicePullLayerProgress) string {
	const shortID = 12
	id = strings.TrimPrefix(printable(id), "sha256:")
	line := fmt.Sprintf("layer %s: %s", id[:min(len(id), shortID)], layerSteps[p.GetStatus()])
	if p.GetStatus() == machine.ImageServicePullLayerProgress_DOWNLOADING && p.GetTotal() > 0 {
		line += fmt.Sprintf(" %d%%", p.GetOffset()*10/p.GetTotal()*10)
	}
	return line
}

func imageAbsent(s *status.Status) bool {
	return s.Code() == codes.NotFound || isImageAbsent(s.Message())
}

// pullError removes the config's values, because containerd names the URL of the mirror (I9).
func pullError(ctx context.Context, c *session, host, image string, err error) error {
	if s := status.Convert(err); ctx.Err() == nil && s.Code() != codes.Unimplemented {
		if err = rewriteStatus(err, redactorFor(ctx, c, image).clean); imageAbsent(s) {
			return imageNotFound(host, image, status.Convert(err))
		}
		err = rewriteStatus(err, func(message string) string { return trimImage(message, image) })
	}
	return callError(ctx, "the pull of "+image, host, err)
}

func imageNotFound(host, image string, s *status.Status) error {
	return fmt.Errorf("pulling %s on %s: the node returned: %s: %w; check its tag and schematic", image, host, trimImage(s.Message(), image), ErrImageNotFound)
}

// trimImage removes the name of an image from an error of containerd, each of whose layers repeats it.
func trimImage(message, image string) string {
	return strings.NewReplacer(` "`+image+`"`, "", ": "+image+": ", ": ").Replace(message)
}
