package iceberg

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/spool"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// simulation takes a log and a database's changes into two tables, while the topic grows and all fails.
type simulation struct {
	*rig
	random *rand.Rand
	node   *node

	log        []string
	database   map[int]string
	lsn        int
	partitions int
	unread     [][]event // by partition; the channel reads them in any order

	backup      *journal
	generations int
	late        []func() // requests on their way, and the steps of fenced nodes
}

func (s *simulation) write() {
	s.lsn++
	value, id := fmt.Sprint("v", s.lsn), s.random.IntN(12)
	s.log = append(s.log, value)
	s.produceTo("log", 0, "", fmt.Sprintf(`{"v":%q,"c%d":1}`, value, s.lsn/40))
	send := func(partition int, key, body string) {
		s.unread[partition] = append(s.unread[partition], event{"db", key, body, partition, int64(s.lsn), 1_700_000_000_000 + int64(s.lsn)})
	}
	key := fmt.Sprintf(`{"id":%d}`, id)
	switch dice := s.random.IntN(60); {
	case dice == 0:
		clear(s.database)
		send(s.random.IntN(s.partitions), "", changeEvent("t", s.lsn, "null"))
	case dice == 1:
		s.partitions = min(s.partitions+1, len(s.unread))
	case dice < 15 && s.database[id] != "":
		delete(s.database, id)
		send(id%s.partitions, key, changeEvent("d", s.lsn, key))
		send(id%s.partitions, key, "")
	default:
		s.database[id] = value
		send(id%s.partitions, key, changeEvent("u", s.lsn, fmt.Sprintf(`{"id":%d,"v":%q}`, id, value)))
	}
}

func (s *simulation) read(partition int) {
	s.events, s.unread[partition] = append(s.events, s.unread[partition]...), nil
}

// compact rewrites files as another engine would.
func (s *simulation) compact() {
	for _, name := range s.topics {
		t, err := s.catalog.Load(context.Background(), name)
		if err != nil {
			continue
		}
		to := datafile.Target{Files: t.Files, Namer: datafile.Namer{Location: t.Location, Prefix: "spark-"}}
		to.Scratch = func() (datafile.Scratch, error) { return spool.Dir{Path: s.t.TempDir()}.Create() }
		rewriter := maintain.Rewriter{Catalog: s.catalog, Target: to, Lister: new(snapshot.Lister), Log: slog.New(slog.DiscardHandler)}
		_, _, err = rewriter.Step(context.Background(), t, time.Now())
		s.must(err)
	}
}

func (s *simulation) unreliable(apply func() (*catalog.Table, error)) (*catalog.Table, error) {
	switch s.random.IntN(10) {
	case 0:
		_, _ = apply()
		return nil, errNoAnswer
	case 1:
		s.late = append(s.late, func() { _, _ = apply() })
		return nil, errNoAnswer
	case 2:
		s.compact()
	}
	return apply()
}

func (s *simulation) restart() {
	s.node = s.start()
	s.node.catalog.commit = s.unreliable
}

// commit takes one commit as far as it gets. It reports false if the run has ended.
func (s *simulation) commit() bool {
	n := s.node
	if n.deliver() != nil {
		return false
	}
	_, err := n.prepare()
	if err != nil {
		return false
	}
	n.committer.accept()
	if s.random.IntN(8) == 0 {
		s.backup = s.journal.backup()
	}
	for s.random.IntN(8) > 0 {
		if n.committer.finishOnce(n.ctx) == nil {
			return true
		}
	}
	s.late = append(s.late, func() { _ = n.committer.finishOnce(context.Background()) }) // it was only paused
	return false
}

func (s *simulation) step() {
	for range s.random.IntN(8) {
		s.write()
	}
	s.read(s.random.IntN(s.partitions))
	if len(s.late) > 0 && s.random.IntN(3) == 0 {
		s.arrive(s.random.IntN(len(s.late)))
	}
	running := s.commit()
	if s.random.IntN(12) == 0 {
		s.generations++
		s.journal, running = s.backup.restored(1+s.generations), false
	}
	if !running {
		s.restart()
	}
}

func (s *simulation) arrive(i int) {
	request := s.late[i]
	s.late = slices.Delete(s.late, i, i+1)
	request()
}

func TestEachRecordLandsOnceWhateverFails(t *testing.T) {
	tier.Medium(t)
	seeds := 3
	if os.Getenv("SLUICE_FULL") == "1" {
		seeds = tier.Count(10, 2000)
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := &simulation{rig: newRig(t, "log", "db"), random: rand.New(rand.NewPCG(seed, 0)), database: map[int]string{}, partitions: 1, unread: make([][]event, 4)}
			s.backup = s.journal.backup()
			s.restart()
			for range 40 {
				s.step()
			}
			for partition := range s.unread {
				s.read(partition)
			}
			for !s.commit() {
				s.restart()
			}
			for len(s.late) > 0 {
				s.arrive(0)
			}
			var current []string
			for _, value := range s.database {
				current = append(current, value)
			}
			s.expect("log", "v", s.log...)
			s.expect("db", "v", current...)
		})
	}
}
