package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/talos-provision/provision/internal/clock"
)

// committer combines the changes of many callers into few transactions, one after the other. If a
// whole fleet changes at once, one commit writes about forty records.
//
// Each transaction compares and writes the sequence. Therefore no other controller can have changed
// what a change has read. If the answer to a commit is lost, the sequence shows whether it was
// executed.
type committer struct {
	d      *etcdDB
	queue  chan *change
	writer string // distinguishes the commits of this store from others

	// Only run uses these fields.
	waiting  []*change // did not fit into the last transaction
	revision int64     // last known revision of the sequence, or 0
	sequence sequence
	count    uint64
}

// change is the part of one caller.
type change struct {
	work func(writer) error
	done chan error // with room for one result
	// taken is set either by run, which then executes the change, or by the caller, which gives up.
	taken atomic.Bool
}

// gathered is how many changes are considered for one transaction.
const gathered = 64

// do returns when the change is committed or has failed, or when the timeout is over. There is one
// timeout for the wait in the queue, and another for the commit. A change that did not fit into a
// transaction has another turn.
func (c *committer) do(work func(writer) error) error {
	change := &change{work: work, done: make(chan error, 1)}
	ctx, cancel := context.WithTimeout(c.d.base, c.d.o.Timeout)
	defer cancel()
	select {
	case c.queue <- change:
	case <-ctx.Done():
		return c.d.explain(context.DeadlineExceeded)
	}
	select {
	case err := <-change.done:
		return err
	case <-ctx.Done():
	}
	if change.taken.CompareAndSwap(false, true) {
		return c.d.explain(context.DeadlineExceeded)
	}
	return <-change.done // the commit has started, and is limited by the timeout
}

// run commits until the store is closed.
func (c *committer) run() {
	for {
		if len(c.waiting) == 0 {
			select {
			case first := <-c.queue:
				c.waiting = append(c.waiting, first)
			case <-c.d.base.Done():
				return
			}
		}
		c.gather()
		group := c.take()
		ctx, cancel := context.WithTimeout(c.d.base, c.d.o.Timeout)
		c.commit(ctx, group)
		cancel()
	}
}

// gather adds the changes that are already in the queue.
func (c *committer) gather() {
	for len(c.waiting) < gathered {
		select {
		case next := <-c.queue:
			c.waiting = append(c.waiting, next)
		default:
			return
		}
	}
}

// take returns the changes whose callers still wait.
func (c *committer) take() []*change {
	var group []*change
	for _, w := range c.waiting {
		if w.taken.CompareAndSwap(false, true) {
			group = append(group, w)
		}
	}
	c.waiting = nil
	return group
}

// putBack keeps changes for the next transaction.
func (c *committer) putBack(changes []*change) {
	for _, w := range changes {
		w.taken.Store(false)
		c.waiting = append(c.waiting, w)
	}
}

// commit finishes a group. Each change is committed, refused, or put back.
func (c *committer) commit(ctx context.Context, group []*change) {
	tried := map[string][]*change{} // the changes of each attempt
	for len(group) > 0 {
		if err := c.know(ctx); err != nil {
			answer(group, err)
			return
		}
		if done := tried[c.sequence.commit]; done != nil { // the answer to that attempt was lost
			answer(done, nil)
			group = without(group, done)
			clear(tried)
			continue
		}
		tx, fit, rest := c.assemble(ctx, group)
		c.putBack(rest)
		if group = fit; len(group) == 0 {
			return
		}
		c.count++
		next := sequence{tx.last, fmt.Sprintf("%s-%d", c.writer, c.count)}
		tried[next.commit] = group
		fenced, err := c.try(ctx, tx, next)
		switch {
		case err == nil && c.sequence == next:
			answer(group, nil)
			return
		case err == nil:
			group = c.refuse(group, tx, fenced)
		case transient(err) && clock.Sleep(ctx, retryPause) == nil:
			c.revision = 0 // it may have been committed
		default:
			c.revision = 0
			answer(group, c.d.explain(err))
			return
		}
	}
}

func answer(changes []*change, err error) {
	for _, w := range changes {
		w.done <- err
	}
}

func without(all, some []*change) (left []*change) {
	gone := make(map[*change]bool, len(some))
	for _, w := range some {
		gone[w] = true
	}
	for _, w := range all {
		if !gone[w] {
			left = append(left, w)
		}
	}
	return left
}

// know reads the sequence if it is not known.
func (c *committer) know(ctx context.Context) error {
	if c.revision != 0 {
		return nil
	}
	r := &etcdReader{d: c.d}
	response, err := r.fetch(c.d.key(bucketMeta, []byte(keySequence)))
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return c.d.explain(context.DeadlineExceeded)
	}
	return c.learn(response)
}

// learn reads the sequence from an answer.
func (c *committer) learn(response *clientv3.GetResponse) (err error) {
	if len(response.Kvs) == 0 {
		c.revision = 0
		return fmt.Errorf("%w: %s/ was emptied while it was in use; restore a backup", ErrDamaged, c.d.at.prefix)
	}
	c.revision = response.Kvs[0].ModRevision
	c.sequence, err = parseSequence(response.Kvs[0].Value)
	return err
}

// assemble combines the changes into one transaction. A change that fails gets its error. rest are
// the changes that do not fit.
func (c *committer) assemble(ctx context.Context, group []*change) (tx *etcdTx, fit, rest []*change) {
	tx = newEtcdTx(c.d, c.sequence.last)
	for i, w := range group {
		if ctx.Err() != nil { // the earlier changes needed all the time for reading
			answer(group[i:], c.d.explain(context.DeadlineExceeded))
			break
		}
		part := tx.part()
		if err := w.work(part); err != nil {
			w.done <- err
			continue
		}
		if !part.fits() {
			if len(fit) == 0 {
				w.done <- errors.New("too large for one etcd transaction")
				continue
			}
			rest = append(rest, w)
			continue
		}
		part.merge(w)
		fit = append(fit, w)
	}
	return tx, fit, rest
}

// try commits once. It returns the fences that did not hold.
func (c *committer) try(ctx context.Context, tx *etcdTx, next sequence) (fenced map[string]error, err error) {
	sequenceKey := c.d.key(bucketMeta, []byte(keySequence))
	nodes := slices.Collect(maps.Keys(tx.fences))
	compare := append(make([]clientv3.Cmp, 0, len(nodes)+1), clientv3.Compare(clientv3.ModRevision(sequenceKey), "=", c.revision))
	look := append(make([]clientv3.Op, 0, len(nodes)+1), clientv3.OpGet(sequenceKey))
	for _, node := range nodes {
		compare = append(compare, tx.fences[node].compare())
		look = append(look, clientv3.OpGet(tx.fences[node].key))
	}
	ctx, cancel := context.WithTimeout(ctx, c.d.o.Timeout/3)
	defer cancel()
	response, err := c.d.client.Txn(ctx).If(compare...).Then(append(tx.ops(), clientv3.OpPut(sequenceKey, next.String()))...).Else(look...).Commit()
	if err != nil {
		return nil, err
	}
	if response.Succeeded {
		c.revision, c.sequence = response.Header.GetRevision(), next
		return nil, nil
	}
	found := func(i int) *clientv3.GetResponse {
		return (*clientv3.GetResponse)(response.Responses[i].GetResponseRange())
	}
	fenced = map[string]error{}
	for i, node := range nodes {
		if err := tx.fences[node].check(found(i + 1)); err != nil {
			fenced[node] = err
		}
	}
	return fenced, c.learn(found(0))
}

// refuse answers the fenced changes, and returns the others for another attempt.
func (*committer) refuse(group []*change, tx *etcdTx, fenced map[string]error) (left []*change) {
	for _, w := range group {
		var err error
		for _, node := range tx.fencesOf[w] {
			err = errors.Join(err, fenced[node])
		}
		if err == nil {
			left = append(left, w)
			continue
		}
		w.done <- err
	}
	return left
}
