package partition

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// A scenario is a file of commands to a world, with what each says below it:
//
//	nodes N FOUNDERS        so many nodes run, the first ones are founders
//	lead ID                 ID leads from now on
//	append ID VALUE [PRODUCER EPOCH SEQUENCE]
//	appendAll ...           the same with acks=all
//	minISR N [SECONDS]      min.insync.replicas and replica.lag.time.max.ms on every node
//	deleteRecords ID OFFSET
//	target ID LIST          ID is told to make these the replicas
//	cut ID / heal           nobody hears ID; everybody is heard and runs
//	kill ID / damage ID / start ID
//	run SECONDS
//	answers                 of all appends since the last time
//	show [ID]               what replicas show
//	log ID                  what is read there
//
// SLUICE_ACCEPT=1 writes what is said into the files.
func TestScenarios(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("scenarios: %v %v", files, err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got := (&scenario{t: t}).play(string(want))
			if os.Getenv("SLUICE_ACCEPT") == "1" {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if got != string(want) {
				t.Errorf("got\n%s\nwant\n%s", got, want)
			}
		})
	}
}

type scenario struct {
	t       *testing.T
	w       *world
	answers []string
}

// play does what the lines say that are no answers, and answers with all of it.
func (s *scenario) play(text string) string {
	var out strings.Builder
	for _, line := range strings.Split(strings.TrimSuffix(text, "\n"), "\n") {
		if strings.HasPrefix(line, "  ") {
			continue
		}
		out.WriteString(line + "\n")
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		for _, said := range s.do(strings.Fields(line)) {
			out.WriteString("  " + said + "\n")
		}
		if s.w != nil && s.w.fault != "" {
			s.t.Fatalf("%s: %s", line, s.w.fault)
		}
	}
	return out.String()
}

func (s *scenario) do(f []string) []string {
	number := func(i int) (n int64) {
		if _, err := fmt.Sscan(f[i], &n); err != nil {
			s.t.Fatalf("%v: %v", f, err)
		}
		return n
	}
	if f[0] == "nodes" {
		s.w = newWorld(s.t, 1, int(number(1)), int(number(2)))
		for _, id := range s.w.ids {
			s.w.nodes[id].start()
		}
		return nil
	}
	var n *simNode
	if len(f) > 1 && f[0] != "run" {
		n = s.w.nodes[uint64(number(1))]
	}
	w := s.w
	switch f[0] {
	case "lead":
		return s.lead(n)
	case "minISR":
		config := Defaults()
		config.MinInSync = int(number(1))
		if len(f) > 2 {
			config.Timing.ReplicaLag = time.Duration(number(2)) * time.Second
		}
		for _, n := range w.nodes {
			n.shared.config.Store(&config)
		}
	case "append", "appendAll":
		b := simBatch(f[2])
		if len(f) > 3 {
			stampProducer(b, number(3), int16(number(4)), int32(number(5)), false)
		}
		s.append(n, f[2], b, f[0] == "appendAll")
	case "deleteRecords":
		n.do(func() {
			n.core.deleteRecords(record.Offset(number(2)), func(low record.Offset, err error) {
				s.say("delete records: from %d, %s", low, short(err))
			})
		})
	case "target":
		var list []uint64
		for i := range f[2:] {
			list = append(list, uint64(number(i+2)))
		}
		n.do(func() {
			n.core.reassign.Retarget(list, nil, func(err error) { s.say("replicas %v: %s", list, short(err)) })
		})
	case "cut":
		w.isolate(n.id, true, true)
	case "heal":
		w.heal()
	case "kill":
		n.stop(false)
	case "damage":
		n.stop(true)
	case "start":
		n.start()
	case "run":
		w.run(number(1) * second)
	case "answers":
		said := s.answers
		s.answers = nil
		return said
	case "show":
		return s.show(n)
	case "log":
		return s.log(n)
	default:
		s.t.Fatalf("unknown: %v", f)
	}
	return nil
}

func (s *scenario) say(format string, args ...any) {
	s.answers = append(s.answers, fmt.Sprintf(format, args...))
}

func short(err error) string {
	for what, is := range map[string]error{"not leader": ErrNotLeader, "interrupted": ErrInterrupted, "out of order": ErrOutOfOrder, "superseded": ErrSuperseded, "out of range": ErrOffsetOutOfRange} {
		if errors.Is(err, is) {
			return what
		}
	}
	if err != nil {
		return err.Error()
	}
	return "ok"
}

// lead has n lead, however that is brought about.
func (s *scenario) lead(n *simNode) []string {
	ok := s.w.until(60*second, func() bool {
		lead := s.w.leader()
		if lead == nil {
			return false
		}
		if lead != n && !lead.core.reassign.Transferring() {
			lead.do(func() { lead.core.reassign.Transfer(n.id, func(error) {}) })
		}
		return lead == n
	})
	if !ok {
		return []string{"it does not"}
	}
	s.w.run(second)
	return nil
}

func (s *scenario) append(n *simNode, value string, b record.Batch, all bool) {
	p := &pending{Append: Append{Batch: b, All: all, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a Appended) {
		s.say("%s at %d: %s", value, a.Base, short(a.Err))
	}}}
	n.do(func() { n.core.accept([]*pending{p}) })
}

func (s *scenario) show(only *simNode) (said []string) {
	for _, id := range s.w.ids {
		n := s.w.nodes[id]
		if only != nil && n != only {
			continue
		}
		if n.core == nil {
			said = append(said, fmt.Sprintf("%d: stopped", id))
			continue
		}
		role, st := "follows", n.shared.status.Load()
		if n.shared.leading.Load() {
			role = "leads"
		}
		if n.core.view.Unclean {
			role = "unclean"
		}
		said = append(said, fmt.Sprintf("%d: %s, log %d to %d, committed %d, voters %v learners %v", id, role, n.shared.logStart.Load(), n.shared.logEnd.Load(), n.shared.highWatermark.Load(), st.Voters, st.Learners))
	}
	return said
}

func (s *scenario) log(n *simNode) (said []string) {
	for _, e := range n.disk.image.entries {
		b := record.Batch(e.data)
		if e.count() > 0 && e.Base >= n.core.view.Start && e.Last < n.core.view.HW {
			said = append(said, fmt.Sprintf("%d %s", b.BaseOffset(), valueIn(b)))
		}
	}
	return said
}
