package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// Survivor is an etcd member without a quorum that has data which no backup is known to have.
type Survivor struct {
	Node   inventory.Node
	source Source
	// write is the call that copies its data.
	write func(ctx context.Context, host string, to io.Writer) error
}

// Command returns the command that stores its data as the newest backup.
func (s Survivor) Command() string {
	return advice.BackupTake.Of(s.Node.Cluster).With("--without-quorum").String()
}

// Offer tells an operator how to keep its data.
func (s Survivor) Offer() string {
	return fmt.Sprintf("%s has etcd data up to Raft index %d, which no backup is known to have: save it for a restore with `%s`", s.Node.Name, s.source.RaftIndex, s.Command())
}

// survivorError is part of the error of Take.
type survivorError struct{ Survivor }

func (e survivorError) Error() string { return e.Offer() }

// FindSurvivor returns the most advanced of some control planes, if none has a quorum and it is ahead of the newest snapshot.
// A member whose Raft index is unknown is never one, because its data may be of any age.
func (e Etcd) FindSurvivor(ctx context.Context, controlPlanes []inventory.Node) (best Survivor, found bool) {
	var silent []inventory.Node
	for _, n := range controlPlanes {
		if m := e.Cluster.Machine(n); m != nil && m.Stale() != nil { // its index is that of the etcd before a restore
			continue
		}
		status, err := e.Cluster.Talos(n).EtcdStatus(ctx, n.IP)
		switch {
		case err != nil:
			silent = append(silent, n)
		case status.Learner:
		case status.Leader != 0:
			return Survivor{}, false
		default:
			if source, err := e.admitMember(ctx, n, status); err == nil && source.RaftIndex > best.source.RaftIndex {
				best = Survivor{n, source, e.Cluster.Talos(n).EtcdSnapshot}
			}
		}
	}
	for _, n := range silent {
		if survivor := e.readDatabase(ctx, n); survivor.source.RaftIndex > best.source.RaftIndex {
			best = survivor
		}
	}
	if best.source.RaftIndex == 0 {
		return Survivor{}, false
	}
	stored, err := e.Repository.search(ctx)
	newest := stored.newest()
	return best, err == nil && best.source.RaftIndex > newest.raftIndex
}

// readDatabase is for a member that does not respond. One that restarts without a quorum serves no client, although its data is intact.
func (e Etcd) readDatabase(ctx context.Context, n inventory.Node) Survivor {
	client := e.Cluster.Talos(n)
	ctx, cancel := context.WithCancel(ctx)
	from, to := io.Pipe()
	var copying sync.WaitGroup
	copying.Go(func() { to.CloseWithError(client.EtcdDatabase(ctx, n.IP, to)) })
	index := etcdsnapshot.RaftIndex(from)
	cancel()
	_ = from.Close() // it never fails
	copying.Wait()
	return Survivor{n, Source{RaftIndex: index}, client.EtcdDatabase}
}

// TakeWithoutQuorum is like Take, but stores the data of a Survivor instead of offering it.
func (e Etcd) TakeWithoutQuorum(ctx context.Context) (Saved, error) {
	saved, err := e.Take(ctx)
	survivor, offered := errors.AsType[survivorError](err)
	if !offered {
		return saved, err
	}
	n, source := survivor.Node, survivor.source
	source.withoutQuorum = true
	if saved, err = e.Repository.Save(ctx, source, func(w io.Writer) error { return survivor.write(ctx, n.IP, w) }); err != nil {
		return Saved{}, fmt.Errorf("save the etcd data of %s: %w", n.Name, err)
	}
	saved.Warnings = append(saved.Warnings, fmt.Sprintf("%s has no quorum; if the other members are lost for good, restore its data with `%s`, and add --identity FILE if backup.recipients is set",
		n.Name, advice.Restore.Of(n.Cluster).With("--snapshot", saved.Name).String()))
	return e.recordCluster(saved), nil
}
