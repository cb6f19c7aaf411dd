package partition

import (
	"log/slog"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

func TestABatchThatCannotBeReplicatedIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	a := &Actor{part: &part{Env: Env{Log: slog.New(slog.NewTextHandler(&log, nil))}}}
	data := make([]byte, 32<<20)
	fits := &raftpb.Message{Entries: []*raftpb.Entry{{Index: new(uint64(1)), Data: data[:replicatedMax]}}}
	oversized := &raftpb.Message{Entries: []*raftpb.Entry{{Index: new(uint64(2)), Data: data}}}
	a.logOversized([]*raftpb.Message{{}, fits, oversized, oversized})
	if strings.Count(log.String(), "too large to replicate") != 1 {
		t.Errorf("want one line, got:\n%s", &log)
	}
}
