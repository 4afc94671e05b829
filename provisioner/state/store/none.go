package store

import "io"

// None returns the state of a host that has none yet. It is empty, and it cannot be written.
func None() *Store { return &Store{db: none{newLocalRights("")}, path: "that does not exist yet"} }

// none is an empty database, and its own reader.
type none struct{ *localRights }

func (n none) view(read func(reader) error) error { return read(n) }
func (none) update(func(writer) error) error      { return errReadOnly }
func (none) batch(func(writer) error) error       { return errReadOnly }
func (none) capacity() int                        { return 1 }
func (none) backup(io.Writer) error               { return ErrNoState }
func (none) inspect(*Report) error                { return ErrNoState }
func (none) Close() error                         { return nil }

func (none) get(string, []byte) ([]byte, error)                         { return nil, nil }
func (none) walk(string, []byte, []byte, func(_, _ []byte) error) error { return nil }
func (none) last() (uint64, error)                                      { return 0, nil }
