package talos

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// KubernetesCAs returns the certificates of the issuing and the accepted Kubernetes CAs in a node's machine config, as PEM.
func (a Admin) KubernetesCAs(ctx context.Context, host string) (certificates []byte, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		data, err := readConfig(ctx, c)
		if err != nil {
			return callError(ctx, "reading the machine config", host, err)
		}
		config, err := canonical.LoadKnown(data)
		if err != nil || config.K8sAPIServerCAConfig() == nil { // the error may quote the config (I9)
			return fmt.Errorf("the machine config of %s has no Kubernetes CA that this version can read", host)
		}
		cas := config.K8sAPIServerCAConfig()
		if issuing := cas.IssuingCA(); issuing != nil {
			certificates = append(certificates, issuing.Crt...)
		}
		for _, accepted := range cas.AcceptedCAs() {
			certificates = append(certificates, accepted.Crt...)
		}
		return nil
	})
	return certificates, err
}

// EtcdHasData reports whether the data directory of a control plane's etcd has any content.
func (a Admin) EtcdHasData(ctx context.Context, host string) (has bool, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		lacks, err := lacksEtcdData(ctx, c)
		if has = !lacks; err != nil {
			return callError(ctx, "listing "+constants.EtcdDataPath, host, err)
		}
		return nil
	})
	return has, err
}

// errNoDatabase means that etcd's data directory has no database.
var errNoDatabase = errors.New("etcd has no database")

// EtcdDatabase copies the database file of an etcd that does not run. It appends the checksum that makes a snapshot of it.
func (a Admin) EtcdDatabase(ctx context.Context, host string, to io.Writer) error {
	const path = constants.EtcdDataPath + "/member/snap/db"
	return a.callWithin(ctx, snapshotTimeout, host, func(ctx context.Context, c *session) error {
		sum := sha256.New()
		stream, err := c.Read(ctx, path)
		if err == nil {
			defer func() { _ = stream.Close() }()
			_, err = io.Copy(io.MultiWriter(to, sum), stream)
		}
		if isMissingFile(err) {
			return fmt.Errorf("%s: %w", host, errNoDatabase)
		} else if err != nil {
			return callError(ctx, "reading "+path, host, err)
		}
		_, err = to.Write(sum.Sum(nil))
		return err
	})
}

// isMissingFile recognises the error of Read and List. Older versions of Talos give it no code.
func isMissingFile(err error) bool {
	return err != nil && (status.Code(err) == codes.NotFound || strings.Contains(err.Error(), "no such file or directory"))
}

// EtcdUpload stores a snapshot on a control plane, for EtcdRecover. It has no other effect.
func (a Admin) EtcdUpload(ctx context.Context, host string, snapshot io.Reader) error {
	return a.changeWithin(ctx, snapshotTimeout, host, func(ctx context.Context, c *session) error {
		if _, err := c.EtcdRecover(ctx, snapshot); err != nil {
			return callError(ctx, "uploading the etcd snapshot", host, err)
		}
		return nil
	})
}

// EtcdRecover is Bootstrap with the data of the uploaded snapshot.
func (a Admin) EtcdRecover(ctx context.Context, host string) error {
	return a.bootstrap(ctx, host, &machine.BootstrapRequest{RecoverEtcd: true})
}
