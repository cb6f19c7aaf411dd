package index

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
)

// Mark of the log; that of one never trimmed is zero.
func (l *Log) Mark() (m layout.Mark, err error) {
	v, ok, err := l.KV.Get(keys.Log(l.GID, keys.Mark))
	if err != nil || !ok {
		return m, err
	}
	if m, err = layout.DecodeMark(v); err != nil {
		return m, l.Damaged(0, l.Start(), err.Error())
	}
	return m, nil
}

// Recordless calls fn for every entry without records, in order.
func (l *Log) Recordless(fn func(layout.Entry) error) error {
	if err := l.Queue.FlushState(keys.Log(l.GID, keys.Mark)); err != nil {
		return err
	}
	return l.KV.Scan(keys.Log(l.GID, keys.Recordless), keys.Log(l.GID, keys.Recordless), func(k, v []byte) error {
		e, _, err := layout.DecodeEntry(k, v)
		if err != nil {
			return l.Damaged(e.Base, e.Base, err.Error())
		}
		return fn(e)
	})
}

// Several says whether l is the log of a group of several members, as far as it
// knows. Who has not stored its members has not acknowledged anything either.
func (l *Log) Several() (bool, error) {
	if !l.IsRaft() {
		return false, nil
	}
	v, ok, err := l.KV.Get(keys.Log(l.GID, keys.ConfState))
	if err != nil || !ok {
		return false, err
	}
	var c raftpb.ConfState
	if err := proto.Unmarshal(v, &c); err != nil {
		return false, fmt.Errorf("log %s: decode the raft membership: %w", l.Name, err)
	}
	return len(c.GetVoters()) > 1 || len(c.GetLearners())+len(c.GetVotersOutgoing()) > 0, nil
}
