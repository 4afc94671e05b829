package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/clock"
)

// etcdDB is a state below a prefix in etcd, which several controllers may share.
type etcdDB struct {
	*session
	client *clientv3.Client
	at     place
	o      Options

	// base ends with Close, and all goroutines of the store end with it.
	base    context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	committer *committer
}

var _ database = (*etcdDB)(nil)

// etcdCapacity is how many keys one transaction changes. etcd allows 128, and the store needs some
// itself.
const etcdCapacity = 90

// openEtcd connects, checks that the prefix contains a state of this program, and begins a session.
func openEtcd(ctx context.Context, at place, o Options) (*etcdDB, error) {
	d, err := dialEtcd(at, o)
	if err != nil {
		return nil, err
	}
	opening := context.AfterFunc(ctx, d.stop)
	defer opening()
	if err := d.begin(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// dialEtcd makes the client without sending anything.
func dialEtcd(at place, o Options) (*etcdDB, error) {
	config := clientv3.Config{
		Endpoints: at.hosts, Username: o.Username, Password: o.Password, DialTimeout: o.Timeout,
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
		// By default, gRPC waits up to two minutes between attempts, which is longer than most
		// outages.
		DialOptions: []grpc.DialOption{grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: retryPause, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: o.Timeout,
		})},
		Logger: zap.NewNop(), // every error is returned, so it need not be logged
	}
	var err error
	if config.TLS, err = tlsConfig(at, o); err != nil {
		return nil, err
	}
	d := &etcdDB{at: at, o: o}
	d.base, d.stop = context.WithCancel(context.Background())
	config.Context = d.base
	if d.client, err = clientv3.New(config); err != nil { // with a user, this requests a token at once
		err = d.explain(err)
		d.stop()
		return nil, fmt.Errorf("connect to the state %s: %w", at, err)
	}
	d.session = &session{d: d}
	d.committer = &committer{d: d, queue: make(chan *change), writer: rand.Text()}
	return d, nil
}

// begin checks the state, and starts the goroutines of the store.
func (d *etcdDB) begin() error {
	if err := d.prepare(); err != nil {
		return err
	}
	if d.o.ReadOnly {
		return nil
	}
	if err := d.renew(); err != nil {
		return fmt.Errorf("start a session with the state %s: %w", d.at, err)
	}
	d.running.Go(d.keep)
	d.running.Go(d.committer.run)
	return nil
}

// prepare writes the schema into an empty prefix, and refuses a prefix with other data (I6).
func (d *etcdDB) prepare() error {
	found, err := d.schemaState()
	if err != nil || found {
		return err
	}
	if d.o.ReadOnly {
		return fmt.Errorf("open the state %s: %w; a run creates it, or set its location with --state", d.at, ErrNoState)
	}
	err = d.request(func(ctx context.Context) error {
		_, err := d.client.Txn(ctx).If(d.empty()).Then(
			clientv3.OpPut(d.key(bucketMeta, []byte(keySchema)), SchemaVersion),
			clientv3.OpPut(d.key(bucketMeta, []byte(keySequence)), sequence{}.String()),
			clientv3.OpPut(d.key(bucketMeta, []byte(keyID)), rand.Text()),
		).Commit()
		return err
	})
	if err != nil {
		return fmt.Errorf("prepare the state %s: %w", d.at, err)
	}
	found, err = d.schemaState() // another controller may have written it in the meantime
	if err == nil && !found {
		err = d.foreign()
	}
	return err
}

// empty is the condition that there is nothing below the prefix.
func (d *etcdDB) empty() clientv3.Cmp {
	return clientv3.Compare(clientv3.CreateRevision(d.at.prefix+"/"), "=", 0).WithPrefix()
}

// schemaState returns true for a state of this program, and false for an empty prefix.
func (d *etcdDB) schemaState() (found bool, err error) {
	r := &etcdReader{d: d}
	schema, err := r.get(bucketMeta, []byte(keySchema))
	if err != nil {
		return false, fmt.Errorf("open the state %s: %w", d.at, err)
	}
	restoring, err := r.get(bucketMeta, []byte(keyRestoring))
	if err != nil {
		return false, fmt.Errorf("open the state %s: %w", d.at, err)
	}
	switch {
	case restoring != nil:
		return false, fmt.Errorf("the state %s is partially restored: a restore was started by %s and did not finish; empty it with `etcdctl del --prefix %s/` and restore it again", d.at, restoring, d.at.prefix)
	case schema == nil:
		any, err := r.fetch(d.at.prefix+"/", clientv3.WithPrefix(), clientv3.WithLimit(1), clientv3.WithKeysOnly())
		if err != nil {
			return false, fmt.Errorf("open the state %s: %w", d.at, err)
		}
		if len(any.Kvs) > 0 {
			return false, d.foreign()
		}
		return false, nil
	case slices.Contains(olderSchemas, string(schema)):
		return true, d.raiseSchema(string(schema))
	case string(schema) != SchemaVersion:
		return false, fmt.Errorf("state %s has schema %q and this version of provision writes %q: use the version that wrote it, or use another prefix", d.at, schema, SchemaVersion)
	}
	if sequenceKey, err := r.get(bucketMeta, []byte(keySequence)); err != nil || sequenceKey == nil {
		return false, errors.Join(err, fmt.Errorf("state %s has no %s: %w; restore a backup into another prefix", d.at, keySequence, ErrDamaged))
	}
	return true, nil
}

func (d *etcdDB) foreign() error {
	return fmt.Errorf("%s holds keys under %s/, but no provision state: use another prefix with --state", d.at, d.at.prefix)
}

func (d *etcdDB) key(bucket string, key []byte) string {
	return d.at.prefix + "/" + bucket + "/" + string(key)
}

// request calls ask within the timeout. If a member of etcd does not answer within a third of it,
// the next attempt uses another member. ask must be idempotent.
func (d *etcdDB) request(ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(d.base, d.o.Timeout)
	defer cancel()
	for {
		err := d.attempt(ctx, ask)
		if err == nil || !transient(err) || clock.Sleep(ctx, retryPause) != nil {
			return d.explain(err)
		}
	}
}

// retryPause is the pause between two attempts if etcd refused the first one at once.
const retryPause = 100 * time.Millisecond

func (d *etcdDB) attempt(ctx context.Context, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, d.o.Timeout/3)
	defer cancel()
	return ask(ctx)
}

// transient reports whether another attempt may succeed.
func transient(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	// The errors of etcd do not unwrap to a status, but they have the codes of gRPC.
	switch codeOf(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Aborted, codes.Internal:
		return true
	default:
		return false
	}
}

func codeOf(err error) codes.Code {
	var coded interface{ Code() codes.Code }
	if errors.As(err, &coded) {
		return coded.Code()
	}
	return status.Code(err)
}

// explain adds what a person can do about an error of etcd.
func (d *etcdDB) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case d.base.Err() != nil:
		return errClosed
	case transient(err):
		return fmt.Errorf("%w: etcd at %s did not respond within %v (%w); check that it is running and has quorum: etcdctl endpoint status", ErrOutOfReach, strings.Join(d.at.hosts, ","), d.o.Timeout, err)
	}
	switch codeOf(err) {
	case codes.Unauthenticated, codes.PermissionDenied, codes.InvalidArgument:
		return fmt.Errorf("etcd rejected the request: %w; check the credentials and the user's role for %s/", err, d.at.prefix)
	case codes.NotFound: // only a lease can be missing here
		return fmt.Errorf("%w: the etcd session was lost (%w); a new one is starting: retry", ErrOutOfReach, err)
	case codes.ResourceExhausted:
		return fmt.Errorf("etcd rejected the request: %w; free up space (etcdctl alarm list, compact, defrag)", err)
	default:
		return fmt.Errorf("etcd rejected the request: %w", err)
	}
}

func (d *etcdDB) view(work func(reader) error) error { return work(&etcdReader{d: d}) }

func (d *etcdDB) update(work func(writer) error) error {
	if d.o.ReadOnly {
		return errReadOnly
	}
	return d.committer.do(work)
}

func (d *etcdDB) batch(work func(writer) error) error { return d.update(work) }

func (*etcdDB) capacity() int { return etcdCapacity }

func (d *etcdDB) backup(w io.Writer) error { return backupFrom(d, w) }

// Close ends the session with all its rights, and the connection.
func (d *etcdDB) Close() error {
	d.end()
	d.stop()
	d.running.Wait()
	if err := d.client.Close(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
